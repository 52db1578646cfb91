// Package envoyreport defines the names that Envoy's bootstrap and the agent must agree on for traffic reports.
package envoyreport

const (
	// ClusterKey is the node metadata key that names a static cluster for reports. The cluster leads to the agent, and adds the ACL
	// token and the headers below to each call. Without this key, the agent configures no reports.
	ClusterKey = "traffic_reports_cluster"

	// IDHeader contains the proxy's service ID, query-escaped.
	IDHeader = "x-consul-proxy-id"
	// NodeHeader contains the proxy's node, query-escaped. It is absent if the proxy is registered with the agent.
	NodeHeader = "x-consul-proxy-node"
)
