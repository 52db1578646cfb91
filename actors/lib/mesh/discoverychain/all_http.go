package discoverychain

import "github.com/hashicorp/consul/api"

// AllHTTP stands in for the proxy defaults if only a chain's targets matter. HTTP permits every routing entry, the servers have validated
// the real protocols, and they do not affect the targets. It must not be modified.
var AllHTTP = &api.ProxyConfigEntry{Kind: api.ProxyDefaults, Name: api.ProxyConfigGlobal, Config: map[string]any{"protocol": "http"}}
