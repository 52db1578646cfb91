package supervisor

import (
	"encoding/base64"
	"fmt"
	"regexp"
	"strings"
	"testing"
)

// The markers in the victim's values. A caller that may read the whole catalog sees catalogMarker.
const (
	catalogMarker = "zq7-catalog"
	privateMarker = "zq7-private"
)

// victimObject is a part of the victim's data. A request is "METHOD path body".
type victimObject struct {
	read   []string // paths that show the object
	remove []string // requests that may fail
	create []string
	id     string // the placeholder for the ID in the response to the last request of create
	local  bool   // the object belongs to the server's agent and to the client agent, not to the cluster
}

// victimService and victimCheck are the JSON fields that all of the victim's instances and checks have.
const (
	victimService = `"Port":1,"Tags":["{catalog}"],"Meta":{"m":"{catalog}"}`
	victimCheck   = `"Name":"check","Status":"warning","Notes":"{catalog}"`
	catalogPut    = "PUT /v1/catalog/register "
	agentPut      = "PUT /v1/agent/service/register "
)

// victimObjects lists the victim's data. An object comes after the objects that it depends on.
var victimObjects = []victimObject{
	{
		read:   []string{"/v1/internal/ui/node/victim-node"},
		remove: []string{`PUT /v1/catalog/deregister {"Node":"victim-node"}`, `PUT /v1/catalog/deregister {"Node":"web-node"}`},
		create: []string{
			catalogPut + `{"Node":"victim-node","ID":"{victim-node-id}","Address":"127.0.0.9","NodeMeta":{"m":"{catalog}"},"Service":{"Service":"web"},"Check":{"CheckID":"disk",` + victimCheck + `}}`,
			catalogPut + `{"Node":"victim-node","SkipNodeUpdate":true,"Service":{"Service":"victim",` + victimService + `},"Check":{"CheckID":"c","ServiceID":"victim",` + victimCheck + `}}`,
			catalogPut + `{"Node":"victim-node","SkipNodeUpdate":true,"Service":{"Kind":"connect-proxy","Service":"victim-proxy",` + victimService + `,"Proxy":{"DestinationServiceName":"victim","Upstreams":[{"DestinationName":"web","LocalBindPort":1}],"Config":{"m":"{catalog}"}}}}`,
		},
	},
	{
		read:   []string{"/v1/health/service/victim?filter=Node.Node==shared", "/v1/catalog/connect/victim?filter=Node==shared"},
		remove: []string{`PUT /v1/catalog/deregister {"Node":"shared"}`},
		create: []string{
			catalogPut + `{"Node":"shared","Address":"127.0.0.8","Service":{"Service":"web"}}`,
			catalogPut + `{"Node":"shared","SkipNodeUpdate":true,"Service":{"ID":"victim-1","Service":"victim","Address":"{catalog}",` + victimService + `},"Check":{"CheckID":"victim-check","ServiceID":"victim-1"}}`,
			catalogPut + `{"Node":"shared","SkipNodeUpdate":true,"Check":{"CheckID":"victim-check","ServiceID":"victim-1","Output":"{catalog}",` + victimCheck + `}}`,
		},
	},
	{
		local: true,
		read: []string{
			"/v1/agent/services?filter=Service==victim+or+Service==VICTIM+or+Proxy.DestinationServiceName==victim+or+Proxy.DestinationServiceName==VICTIM",
			"/v1/agent/checks?filter=ServiceName==victim",
		},
		remove: []string{
			"PUT /v1/agent/service/deregister/evil", "PUT /v1/agent/service/deregister/web", "PUT /v1/agent/service/deregister/web-sidecar-proxy",
			"PUT /v1/agent/service/deregister/victim-local",
		},
		create: []string{
			agentPut + `{"Name":"web"}`,
			agentPut + `{"ID":"victim-local","Name":"victim",` + victimService + `,"Check":{"CheckID":"victim-local-check","TTL":"1h"}}`,
			agentPut + `{"ID":"victim-local-proxy","Name":"victim-proxy","Kind":"connect-proxy",` + victimService + `,"Proxy":{"DestinationServiceName":"victim"}}`,
			`PUT /v1/agent/check/update/victim-local-check {"Status":"warning","Output":"{catalog}"}`,
		},
	},
	{
		read: []string{"/v1/session/node/victim-node"}, id: "victim-session", remove: []string{"PUT /v1/session/destroy/{victim-session}"},
		create: []string{`PUT /v1/session/create {"Node":"victim-node","Name":"{private}","NodeChecks":[],"LockDelay":"1ms"}`},
	},
	{
		read: []string{"/v1/kv/victim?recurse"}, remove: []string{"DELETE /v1/kv/victim?recurse"},
		create: []string{"PUT /v1/kv/victim/folder/key {private}", "PUT /v1/kv/victim/key old", "PUT /v1/kv/victim/key {private}", "PUT /v1/kv/victim/lock?acquire={victim-session} {private}"},
	},
	{
		read: []string{"/v1/query/{victim-query}"}, id: "victim-query", remove: []string{"DELETE /v1/query/{victim-query}"},
		create: []string{`POST /v1/query {"Name":"victim","Service":{"Service":"victim","IgnoreCheckIDs":["{private}"]}}`},
	},
	{
		read:   []string{"/v1/config/service-defaults", "/v1/config/service-splitter"},
		remove: []string{"DELETE /v1/config/service-defaults/victim-evil"},
		create: []string{
			`PUT /v1/config {"Kind":"service-defaults","Name":"victim","Meta":{"m":"{catalog}"}}`,
			`PUT /v1/config {"Kind":"service-defaults","Name":"victim-routed","Protocol":"http"}`,
			`PUT /v1/config {"Kind":"service-splitter","Name":"victim-routed","Splits":[{"Weight":50},{"Weight":50,"Service":"victim-routed-2"}]}`,
		},
	},
	{
		read:   []string{"/v1/config/file-system-certificate"},
		create: []string{`PUT /v1/config {"Kind":"file-system-certificate","Name":"certificate","Certificate":"/{private}","PrivateKey":"/{private}"}`},
	},
	{
		read: []string{"/v1/config/service-intentions"}, id: "victim-intention", remove: []string{"DELETE /v1/config/service-intentions/victim"},
		create: []string{
			`POST /v1/connect/intentions {"SourceName":"victim-reader","DestinationName":"victim","Action":"allow","Description":"{catalog}"}`,
			`POST /v1/connect/intentions {"SourceName":"victim-client","DestinationName":"victim","Action":"allow","Meta":{"m":"{catalog}"}}`,
		},
	},
	{
		read: []string{"/v1/peering/victim-peer"}, remove: []string{"DELETE /v1/peering/victim-peer"}, id: "victim-peer",
		create: []string{`POST /v1/peering/token {"PeerName":"victim-peer","Meta":{"m":"{private}"},"ServerExternalAddresses":["{grpc}"]}`, "GET /v1/peering/victim-peer"},
	},
	{
		read: []string{"/v1/config/exported-services"},
		create: []string{`PUT /v1/config {"Kind":"exported-services","Name":"default","Services":[` +
			`{"Name":"victim","Consumers":[{"Peer":"victim-peer"},{"Peer":"partner"}]},{"Name":"web","Consumers":[{"Peer":"neighbour"}]}]}`},
	},
	{
		read: []string{"/v1/acl/policy/name/victim"}, id: "victim-policy", remove: []string{"DELETE /v1/acl/policy/{victim-policy}"},
		create: []string{`PUT /v1/acl/policy {"Name":"victim","Description":"{private}"}`},
	},
	{
		read: []string{"/v1/acl/role/name/victim"}, id: "victim-role", remove: []string{"DELETE /v1/acl/role/{victim-role}"},
		create: []string{`PUT /v1/acl/role {"Name":"victim","Description":"{private}"}`},
	},
	{
		read: []string{"/v1/acl/token/{victim-token}"}, id: "victim-token", remove: []string{"DELETE /v1/acl/token/{victim-token}"},
		create: []string{`PUT /v1/acl/token {"Description":"{private}","ServiceIdentities":[{"ServiceName":"victim"}]}`},
	},
	{
		read:   []string{"/v1/acl/auth-method/victim"},
		create: []string{`PUT /v1/acl/auth-method {"Name":"victim","Type":"jwt","Description":"{private}","Config":{"JWTValidationPubKeys":["{public-key}"]}}`},
	},
	{
		read: []string{"/v1/acl/binding-rule/{victim-rule}"}, id: "victim-rule", remove: []string{"DELETE /v1/acl/binding-rule/{victim-rule}"},
		create: []string{`PUT /v1/acl/binding-rule {"AuthMethod":"victim","BindType":"service","BindName":"victim","Description":"{private}"}`},
	},
}

// victimSetting creates data that the rows only read.
var victimSetting = []string{
	catalogPut + `{"Node":"victim-gateways","Address":"127.0.0.7","Service":{"Kind":"ingress-gateway","Service":"victim-gate",` + victimService + `}}`,
	catalogPut + `{"Node":"victim-gateways","Address":"127.0.0.7","Service":{"Kind":"mesh-gateway","Service":"victim-mesh-gateway",` + victimService + `}}`,
	`PUT /v1/config {"Kind":"service-defaults","Name":"victim-routed-2","Protocol":"http"}`,
	`PUT /v1/coordinate/update {"Node":"victim-gateways","Coord":{"Vec":[0,0,0,0,0,0,0,0],"Error":1.5,"Height":0.01}}`,
	`POST /v1/peering/token {"PeerName":"partner","ServerExternalAddresses":["{grpc}"]}`,
	`PUT /v1/event/fire/victim {private}`,
}

func splitRequest(text string) (request, body string) {
	parts := append(strings.SplitN(text, " ", 3), "")
	return parts[0] + " " + parts[1], parts[2]
}

func (c *matrixCluster) createVictim(t *testing.T) {
	for _, text := range victimSetting {
		request, body := splitRequest(text)
		c.must(t, c.server, request, body)
	}
	c.stored = make([]string, len(victimObjects))
	c.restoreVictim(t)
	c.must(t, c.server, "PUT /v1/config", `{"Kind":"ingress-gateway","Name":"victim-gate","Listeners":[{"Port":1,"Protocol":"tcp","Services":[{"Name":"victim"}]},`+
		`{"Port":2,"Protocol":"http","Services":[{"Name":"victim-routed-2","Hosts":["{catalog}"]}]}]}`)
	for _, path := range []string{"/v1/event/list", "/v1/internal/federation-states", "/v1/coordinate/nodes", "/v1/catalog/node/victim-node?stale"} {
		c.client.await(path, func() bool { return strings.Contains(c.manage(t, c.client, "GET "+path, "").text, "victim") })
	}
}

func (c *matrixCluster) agentsOf(o victimObject) []*site {
	if o.local && c.follower != nil {
		return []*site{c.server, c.follower, c.client}
	}
	if o.local {
		return []*site{c.server, c.client}
	}
	return []*site{c.server}
}

func (c *matrixCluster) stateOf(t *testing.T, o victimObject) (state string) {
	for _, s := range c.agentsOf(o) {
		for _, path := range o.read {
			state += c.manage(t, s, "GET "+path, "").text + " "
		}
	}
	return state
}

// restoreVictim creates the objects again that have changed since the last call, and describes the changes.
func (c *matrixCluster) restoreVictim(t *testing.T) (changes []string) {
	t.Helper()
	for i, o := range victimObjects {
		if now := c.stateOf(t, o); now != c.stored[i] {
			changes = append(changes, fmt.Sprintf("%s\nwas %s\nis  %s", o.read[0], c.stored[i], now))
			c.recreate(t, o)
			c.stored[i] = c.stateOf(t, o)
		}
	}
	if len(changes) > 0 {
		versions := regexp.MustCompile(`"Index":(\d+)`).FindAllStringSubmatch(c.must(t, c.server, "GET /v1/kv-history?key=victim/key", ""), 2)
		c.values["victim-key-version"] = versions[1][1]
	}
	return changes
}

func (c *matrixCluster) recreate(t *testing.T, o victimObject) {
	t.Helper()
	for _, s := range c.agentsOf(o) {
		for _, text := range o.remove {
			request, body := splitRequest(text)
			c.manage(t, s, request, body)
		}
		var last string
		for _, text := range o.create {
			request, body := splitRequest(text)
			last = c.must(t, s, request, body)
		}
		if o.id != "" {
			c.values[o.id] = jsonField(last, "ID") + jsonField(last, "AccessorID")
		}
	}
}

// hasMarker reports whether a text contains a marker, also as a value of the KV store.
func hasMarker(text, marker string) bool {
	return strings.Contains(text, marker) || strings.Contains(text, base64.StdEncoding.EncodeToString([]byte(marker)))
}

var victimName = regexp.MustCompile(`victim(-[a-z]+)*`)

// revealed returns a part of a response that shows something of the victim which the caller may not read, or "". That includes the
// victim's names, unless the request has them. A permission error may name the owner of an ID in the request, as in Consul.
func revealed(row matrixRow, caller matrixCaller, got matrixResponse) string {
	text, request := got.text, strings.ToLower(row.rest+row.body)
	hidden := []string{privateMarker}
	if !caller.readsCatalog {
		hidden = append(hidden, catalogMarker)
		for _, name := range victimName.FindAllString(text, -1) {
			if !strings.Contains(request, name) && (!got.denied || !strings.Contains(request, "victim")) {
				hidden = append(hidden, name)
			}
		}
	}
	for _, marker := range hidden {
		if hasMarker(text, marker) {
			at := max(strings.Index(text, marker), 0)
			return text[max(at-100, 0):min(at+100, len(text))]
		}
	}
	return ""
}
