package proxy

// IsHTTP reports whether a protocol is proxied at L7.
func IsHTTP(protocol string) bool { return protocol == "http" || UsesHTTP2(protocol) }

// UsesHTTP2 reports whether a protocol runs over HTTP/2.
func UsesHTTP2(protocol string) bool { return protocol == "http2" || protocol == "grpc" }

// ALPN maps a service's protocol to the ALPN protocols that its proxy offers.
var ALPN = map[string][]string{"http": {"http/1.1"}, "http2": {"h2", "http/1.1"}, "grpc": {"h2", "http/1.1"}}
