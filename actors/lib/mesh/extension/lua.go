package extension

import (
	"fmt"

	"github.com/hashicorp/consul/api"
)

// Lua runs a script for each request, in a sidecar or an API gateway.
type Lua struct{ ProxyType, Listener, Script string }

func (l *Lua) check() (found []string) {
	if l.Script == "" {
		found = append(found, "missing Script value")
	}
	if l.ProxyType != "" && l.ProxyType != sidecar && l.ProxyType != string(api.ServiceKindAPIGateway) {
		found = append(found, fmt.Sprintf("unexpected ProxyType %q", l.ProxyType))
	}
	if l.Listener != inbound && l.Listener != outbound {
		found = append(found, fmt.Sprintf("unexpected Listener %q", l.Listener))
	}
	return found
}
