// Package routing compares both proxies with a model of the manual's routing rules. Run it with `make routing`.
//
//	             ┌─▶ Envoy ──────────┐
//	test client ─┤                   ├─▶ [mesh or terminating gateway] ─▶ [sidecar] ─▶ instance in dc1, dc2 or a peer
//	             └─▶ built-in proxy ─┘
//
// A case has one value for each factor, such as the entry point, the protocol and the kind of failover. The generated cases contain
// every feasible pair of values. They share a few meshes, in which each has its own services, and all of them go through the same events
// while their connections stay open, and keep opening new ones. ACLs deny by default, and each service has its own token. The first
// event replaces a wildcard intention with the audit's intentions, so the later ones depend on them.
//
// The model shares no code with the product. It reads a case's config entries and instances, and predicts the instances that receive a
// request. After each event, the test waits until the proxies have converged, and then checks a new sample: no request may fail or
// reach any other instance, and each predicted destination must get some. Some events must not cause a single wrong result even while
// they happen. The traffic figures must match what the clients counted.
//
// Both proxies run as callers and as each kind of gateway. Mesh and terminating gateways form one pool, so a caller uses both
// implementations; -proxy runs only one. In some cases, one instance has an Envoy sidecar. The other sidecars are built-in proxies,
// because one process can run hundreds.
//
// Access is also checked during edits. Each case's entry changes while intentions deny its callers. A separate, small mesh goes through
// the edits that bring a public service's chain close to a protected service, under a steady stream of requests without a JWT or an
// intention. None may get through. -case access runs only that mesh.
//
// Another mesh stays at rest under a steady load, while its periodic timers fire. No request or stream may fail, no ejection may be
// forgotten, and connections, pushes, Raft entries and issuers may grow only for a stated reason. -case rest runs only that mesh.
//
// A disagreement prints the case's entries and instances, and the flags that run it alone.
package routing
