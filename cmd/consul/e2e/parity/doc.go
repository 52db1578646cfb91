// Package parity compares the built-in proxy with Envoy on generated cases. Run it with `make parity`.
//
//	             ┌─▶ Envoy ──────────▶ Envoy ──────────┐
//	test client ─┤                                     ├─▶ test service
//	             └─▶ built-in proxy ─▶ built-in proxy ─┘
//
// A case consists of routes, a request and the service's behaviour. Both meshes run it, and the client and the service record
// everything that they see. The two records must be equal, except for the rows of the table of differences in
// docs/guides/mesh/envoy.md. Each row needs an entry in recognizers, and the default run fails if no case shows it.
//
// Timing is compared by handshakes: one side sends its next piece only when the other has received the previous one, so a proxy that
// holds data back stalls. Load balancing is compared by counts, within five standard deviations where it is random. A busy machine can
// trigger a timeout, so a case that differs is repeated up to three times with longer timeouts, unless -strict is set.
// Round robin is also compared by the order of the instances. Other connections stay idle during the cases, and are used after -idle.
package parity
