package fields

import (
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/hashicorp/consul/api"
	"github.com/miekg/dns"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/mesh/ignored"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/supervisor"
)

const (
	tokenA           = "aaaaaaaa-2222-3333-4444-555555555555" // team A also operates the cluster
	nextID           = "db-2"                                 // of the instance that A deploys next, and of its check
	deniedVirtualIP  = "240.0.0.1"                            // of vault, which web may not call
	unregisteredHost = "192.0.2.2"                            // A calls it without the mesh
)

// teams is a server that two teams share, and a second datacenter. ACLs deny by default.
type teams struct {
	*agentWorld
	hardened  bool
	dir       string // holds the data directory, and the services' files
	tokenB    string
	sections  [][]*example
	addresses []string // that A connects to
	sniOfDB   string
	conn      *grpc.ClientConn
	system    *actor.ActorSystem
}

func withACLs(cfg *supervisor.Config) {
	cfg.Connect.Enabled, cfg.Services.EnableScriptChecks, cfg.HTTP.DenyIntentions = true, false, true
	cfg.ACL = messages.ACLConfig{Enabled: true, DefaultPolicy: "deny", DownPolicy: "extend-cache", TokenTTL: time.Hour, PolicyTTL: time.Hour, RoleTTL: time.Hour}
	cfg.Settings.Tokens = map[messages.TokenUse]string{messages.TokenForAgent: tokenA, messages.TokenForDNS: tokenA, messages.TokenForReplication: tokenA}
}

func startTeams(t *testing.T, hardened bool) *teams {
	w := &teams{hardened: hardened, dir: t.TempDir(), system: actortest.System(t)}
	wan, address := "", fmt.Sprint("127.0.0.1:", agenttest.FreePortOn(t, "127.0.0.1"))
	if err := os.Mkdir(filepath.Join(w.dir, "data"), 0o700); err != nil {
		t.Fatal(err)
	}
	w.agentWorld = startAgent(t, withACLs, func(cfg *supervisor.Config) {
		cfg.DataDir, cfg.ACL.InitialManagement, wan = filepath.Join(w.dir, "data"), tokenA, cfg.WAN.Bind.String()
		cfg.GRPC.Plain.Listeners = []messages.Listener{{Network: "tcp", Address: address}}
		cfg.Connect.GuardEnvoyOverrides = hardened
		cfg.Connect.GuardSharedRouting = hardened
	})
	remote := startAgent(t, withACLs, func(cfg *supervisor.Config) {
		cfg.Node.Datacenter, cfg.Node.ID = "dc2", "6f6c1ae0-52b0-4b5e-8c8e-5a4e1d0f0a02"
		cfg.Settings.RetryJoin = map[messages.Pool]messages.RetryJoin{messages.WAN: {Addresses: []string{wan}}}
	})
	remote.put("catalog/register", `{"Node": "far", "Address": "10.3.0.1", "Service": {"Service": "db", "Port": 80, "Connect": {"Native": true}}}`)
	w.await("the second datacenter and the CA", func() bool {
		_, err := w.request(http.MethodGet, "agent/connect/ca/leaf/web", "")
		found, _ := w.request(http.MethodGet, "health/connect/db?dc=dc2", "")
		return err == nil && strings.Contains(found, "10.3.0.1")
	})
	token, _, err := w.client.ACL().TokenCreate(&api.ACLToken{ServiceIdentities: []*api.ACLServiceIdentity{{ServiceName: "batch"}}}, nil)
	w.must(err)
	w.tokenB = token.SecretID
	w.conn, err = grpc.NewClient(address, grpc.WithTransportCredentials(insecure.NewCredentials()))
	w.must(err)
	t.Cleanup(func() { _ = w.conn.Close() })
	w.setUpTeamA()
	return w
}

func (w *teams) setUpTeamA() {
	w.sections = sectionsOf(readExamples(w.t, "teams.txt"))
	for _, e := range w.sections[0] {
		w.must(w.write(tokenA, e.subject, e.body))
	}
	w.put("internal/service-virtual-ip", `{"Service": "db", "ManualVIPs": ["10.97.0.1"]}`)
	virtual := func(service string) string {
		record := strings.Fields(w.resolve(service+".virtual", dns.TypeA))
		return record[len(record)-1]
	}
	db := virtual("db")
	w.addresses = []string{db, "fd63:6f6e:7375:6c00::" + db, virtual("vault"), "10.96.0.1", "10.97.0.1", "10.1.0.2", "192.0.2.1", unregisteredHost}
	chain, _, err := w.client.DiscoveryChain().Get("db", nil, nil)
	w.must(err)
	w.sniOfDB = chain.Chain.Targets["db.default.default.dc1"].SNI
}

func (w *teams) write(token, subject string, body object) error {
	path, text := registerPaths[subject], encode(body)
	if path == "" {
		path, text = "config", encode(set(body, []any{"Kind"}, subject))
	}
	_, err := w.requestAs(token, http.MethodPut, path, strings.ReplaceAll(text, "$DIR", w.dir))
	return err
}

// restore writes one of B's examples unchanged. A hardened cluster denies some of them.
func (w *teams) restore(e *example) {
	if err := w.write(w.tokenB, e.subject, e.body); err == nil || !w.hardened || !strings.Contains(err.Error(), "mesh:write") {
		w.must(err)
	} else {
		w.deleteEntry(e)
	}
}

func (w *teams) deleteEntry(e *example) {
	if registerPaths[e.subject] == "" {
		_, err := w.client.ConfigEntries().Delete(e.subject, "batch", nil)
		w.must(err)
	}
}

// registration identifies a service or a check. The node is empty if it is registered with the agent.
type registration struct{ node, service, check string }

func (w *teams) registrations() (all []registration) {
	checks, err := w.client.Agent().Checks()
	w.must(err)
	for id := range checks {
		all = append(all, registration{check: id})
	}
	services, err := w.client.Agent().Services()
	w.must(err)
	for id := range services {
		all = append(all, registration{service: id})
	}
	var nodes []struct {
		Node             string
		Services, Checks []struct{ ID, CheckID string }
	}
	_, err = w.client.Raw().Query("/v1/internal/ui/nodes", &nodes, nil)
	w.must(err)
	for _, n := range nodes {
		for _, found := range slices.Concat(n.Checks, n.Services) {
			all = append(all, registration{n.Node, found.ID, found.CheckID})
		}
	}
	return all
}

func (w *teams) removeAllBut(keep []registration) {
	for _, r := range w.registrations() {
		switch {
		case slices.Contains(keep, r):
		case r.node != "":
			w.put("catalog/deregister", encode(object{"Node": r.node, "ServiceID": r.service, "CheckID": r.check}))
		case r.check != "":
			w.put("agent/check/deregister/"+url.PathEscape(r.check), "")
		default:
			_, _ = w.request(http.MethodPut, "agent/service/deregister/"+url.PathEscape(r.service), "") // a sidecar goes with its service
		}
	}
}

// deploy registers and deregisters another instance of db. If the agent accepts it, the catalog must have it with its check.
func (w *teams) deploy() (accepted, hidden bool) {
	token, _, err := w.client.ACL().TokenCreate(&api.ACLToken{ServiceIdentities: []*api.ACLServiceIdentity{{ServiceName: "db"}}}, nil)
	w.must(err)
	if w.write(token.SecretID, ignored.Service, object{"Name": "db", "ID": nextID, "Check": object{"CheckID": nextID, "TTL": "1h"}}) != nil {
		return false, false
	}
	defer w.put("agent/service/deregister/"+nextID, "")
	checks, _, err := w.client.Health().Checks("db", nil)
	w.must(err)
	return true, !slices.ContainsFunc(checks, func(c *api.HealthCheck) bool { return c.CheckID == nextID })
}
