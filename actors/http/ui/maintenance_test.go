package ui

import (
	"net/url"
	"testing"
	"time"

	"github.com/actor-consul/consul/messages/wire"
)

func TestMaintenanceOfAnyNode(t *testing.T) {
	const ofNode, ofInstance = "/ui/dc1/nodes/web/maintenance", "/ui/dc1/services/web/instances/web/b/maintenance"
	api := at("other", cluster("web"))
	node := &wire.NodeInfo{Node: "web", Services: []*wire.NodeService{{ID: "b", Service: "web"}}}
	api.answers["/v1/internal/ui/node/web"], api.answers["/v1/catalog/maintenance/web"] = node, true
	api.answers["/v1/health/node/web"] = node.Checks
	h, sent := recorded(api)
	shows(t, get(h, "/ui/dc1/services/web/instances/web/b").Body.String(), "an instance", ofInstance+`">Take out of service`)
	shows(t, get(h, ofNode).Body.String(), "the form", `Take web out of service|No usable instance would be left|>web</a>|in 2 hours`)
	post(h, ofInstance, url.Values{"index": {"none"}, "enable": {"true"}, "reason": {"a b"}, "duration": {"2h"}})
	shows(t, *sent, "a beginning", `PUT /v1/catalog/maintenance/web?|duration=2h|enable=true|reason=a+b|service=b`)

	check := wire.MaintenanceCheck("b", hostile)
	check.Output = wire.MaintenanceTerms{Author: "CI", Begin: time.Now(), End: time.Now().Add(3 * time.Hour)}.String()
	node.Checks = wire.HealthChecks{check}
	instances := api.answers["/v1/health/service/web"].(wire.CheckServiceNodes)
	instances[1].Checks = node.Checks
	page := get(h, "/ui/dc1/services/web/instances/web/b").Body.String()
	shows(t, page, "an instance in maintenance", `In maintenance|just now</time> by CI|UTC, in 3 hours|action="`+ofInstance+`"|End the maintenance`)
	staysText(t, page)
	shows(t, get(h, ofInstance).Body.String(), "its form", `Change the maintenance of b|in 3 hours, as before`)

	api.answers["/v1/catalog/maintenance/web"], api.answers["/v1/agent/maintenance"] = "500 rpc: can't find method Catalog.Maintenance", true
	shows(t, post(h, ofNode, url.Values{"index": {"none"}, "enable": {"true"}}).Body.String(), "with Consul's servers", `The servers do not support this`)
	at("web", api)
	post(h, ofNode, url.Values{"index": {"none"}, "enable": {"true"}})
	shows(t, *sent, "its own node, with Consul's servers", `PUT /v1/agent/maintenance?|enable=true`)
}
