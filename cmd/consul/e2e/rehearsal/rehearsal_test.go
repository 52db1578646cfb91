package rehearsal

import (
	"bytes"
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/actor-consul/consul/actors/lib/pki/agentca/catest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/tier"
	"github.com/actor-consul/consul/messages/wire"
)

var keys = flag.Int("keys", 100_000, "the `NUMBER` of keys in TestInteropRehearsal")

func TestRehearsal(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	a := agenttest.StartServer(t, options("source", ""))
	fill(t, a, "")
	t.Run("faults", func(t *testing.T) { testFaults(t, a) })
	t.Run("snapshot_commands", func(t *testing.T) { testSnapshotCommands(t, a) })
	testSource(t, a, 100, a.HTTPAddr)
}

// TestRehearsalWithoutFeatures checks that disabled ACLs and a disabled mesh do not make the comparison incomplete.
func TestRehearsalWithoutFeatures(t *testing.T) {
	t.Parallel()
	testWithoutFeatures(t, "")
}

func testWithoutFeatures(t *testing.T, binary string) {
	a := agenttest.StartServer(t, agenttest.Options{Binary: binary, Args: []string{"-hcl", "connect { enabled = false } peering { enabled = false }"}})
	a.AwaitRegistered(1)
	if out, status := consul(t, "operator", "migrate", "rehearse", a.HTTPAddr); status != 0 || !strings.HasSuffix(out, "\nNothing would be lost.\n") {
		t.Errorf("exit %d:\n%s", status, out)
	}
	write := writer(t, a)
	write("PUT", "/v1/agent/service/register", `{"Name":"billing"}`)
	session, err := send(a, "PUT", "/v1/session/create", `{"Name":"billing"}`)
	agenttest.Check(t, err)
	write("PUT", "/v1/kv/lock/"+session+"?acquire="+session, "secret-value")
	write("POST", "/v1/query", `{"Session":"`+session+`","Service":{"Service":"billing"}}`)
	a.Await("register the service", func() bool {
		found, _, _ := a.Client().Catalog().Service("billing", "", nil)
		return len(found) == 1
	})
	if r := rehearse(t, a.HTTPAddr); r.status != 4 || len(r.ServerBound) != 4 {
		t.Errorf("exit %d and %v, want 4 and the server's service, session, lock and query", r.status, r.ServerBound)
	}
}

func TestRehearsalOfSecondary(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	testSecondary(t, "")
}

// testSecondary rehearses a secondary datacenter without token replication, whose API lists the primary's tokens.
func testSecondary(t *testing.T, binary string) {
	primary := agenttest.StartServer(t, options("primary", binary))
	o := options("secondary", binary)
	o.Args = append(agenttest.ACLs(management, "agent", "replication"), "-datacenter=dc2", "-hcl", `primary_datacenter = "dc1" connect { enabled = true }`,
		"-retry-join-wan", fmt.Sprintf("%s:%d", primary.Addr, primary.Ports.SerfWAN), "-retry-interval-wan=1s")
	a := agenttest.StartServer(t, o)
	a.Await("replicate policies and have a CA", func() bool {
		policies, _, _ := a.Manager().ACL().PolicyList(nil)
		roots, _, err := a.Manager().Connect().CARoots(nil)
		return len(policies) > 0 && err == nil && len(roots.Roots) > 0
	})
	expectNoLoss(t, rehearse(t, a.HTTPAddr))
}

// TestInteropRehearsal rehearses the migration of three Consul servers with ACLs and TLS.
func TestInteropRehearsal(t *testing.T) {
	binary := *agenttest.ConsulBinary
	if binary == "" {
		t.Skip("needs HashiCorp Consul: make mixed CONSUL=PATH")
	}
	t.Run("without_features", func(t *testing.T) { testWithoutFeatures(t, binary) })
	t.Run("secondary", func(t *testing.T) { testSecondary(t, binary) })
	t.Run("conditionals", func(t *testing.T) { testConditionals(t, binary) })
	ca, https := catest.New(t, "ca"), map[string]int{}
	c := agenttest.StartCluster(t, agenttest.Spec{Servers: 3, Options: options("source", binary), Customize: func(_ int, o *agenttest.Options) {
		files := ca.Server()
		https[o.Name] = agenttest.FreePort(t)
		o.Args = append(slices.Clone(o.Args), "-hcl", fmt.Sprintf(`ports { https = %d } tls {
			internal_rpc { ca_file = %q, cert_file = %q, key_file = %q, verify_incoming = true, verify_outgoing = true, verify_server_hostname = true }
			https { ca_file = %[2]q, cert_file = %[3]q, key_file = %[4]q, verify_incoming = true } }`, https[o.Name], ca.File, files.Cert, files.Key))
	}})
	a, client := c.Leader(), ca.Client()
	fill(t, a, binary)
	t.Run("faults", func(t *testing.T) { testFaults(t, a) })
	t.Run("snapshot_commands", func(t *testing.T) { testSnapshotCommands(t, a) })
	leader := fmt.Sprintf("https://127.0.0.1:%d", https[a.Name]) // Consul can cut off a snapshot that a follower forwards
	testSource(t, a, *keys, "-ca-file", ca.File, "-client-cert", client.Cert, "-client-key", client.Key, "-tls-server-name", "localhost", leader)
}

// testConditionals stores expressions that only Consul evaluates.
func testConditionals(t *testing.T, binary string) {
	a := agenttest.StartServer(t, options("source", binary))
	fill(t, a, binary)
	write := writer(t, a)
	write("POST", "/v1/query", `{"Name":"tagged","Template":{"Type":"name_prefix_match"},
		"Service":{"Service":"db","Tags":["${name.suffix == \"\" ? \"primary\" : name.suffix}"]}}`)
	write("PUT", "/v1/acl/binding-rule", `{"AuthMethod":"ci","BindType":"role","BindName":"${value.name == \"root\" ? \"admin\" : \"user\"}"}`)
	r := rehearse(t, a.HTTPAddr)
	if r.status != 2 || len(r.Broken) != 2 || !strings.HasSuffix(r.Broken[0].Subject, ": tagged") || !strings.HasPrefix(r.Broken[1].Subject, "binding rule") {
		t.Errorf("exit %d and %v, want 2, the query and the binding rule", r.status, r.Broken)
	}
}

// testSource checks the verdicts for a filled cluster, which direct reaches without a proxy.
func testSource(t *testing.T, a *agenttest.Agent, keys int, direct ...string) {
	t.Run("all_changed", func(t *testing.T) {
		expectNoLoss(t, rehearse(t, proxy{editObject: markChanged}.start(t, a)))
		newer := newerConsul()
		add := newer.editObject
		newer.editObject = func(path string, o object) { add(path, o); markChanged(path, o) }
		expectNewer(t, rehearse(t, newer.start(t, a)))
	})
	fillKeys(t, a, keys)
	t.Run("idle", func(t *testing.T) {
		r := rehearse(t, direct...)
		expectNoLoss(t, r)
		if r.Compared["key"] != keys+4 || len(r.Compared) != 29 {
			t.Errorf("compared %d kinds: %v", len(r.Compared), r.Compared)
		}
	})
	t.Run("newer", func(t *testing.T) { expectNewer(t, rehearse(t, newerConsul().start(t, a))) })
	t.Run("busy", func(t *testing.T) {
		stop := make(chan struct{})
		var writer sync.WaitGroup
		writer.Go(func() { churn(t, a, stop) })
		defer writer.Wait()
		defer close(stop)
		expectNoLoss(t, rehearse(t, direct...))
	})
	t.Run("changed_after_the_snapshot", func(t *testing.T) {
		r := rehearse(t, proxy{afterSnapshot: func() { changeEverything(t, a) }}.start(t, a))
		if expectNoLoss(t, r); r.Changed < 10 {
			t.Errorf("%d objects changed", r.Changed)
		}
	})
}

func markChanged(_ string, o object) {
	if _, ok := o["ModifyIndex"]; ok {
		o["ModifyIndex"] = 1 << 40
	}
}

// lostRecords is what the snapshot of newerConsul loses.
var lostRecords = []string{
	"config entry ai-gateway", "config entry service-router Routes.Destination.Mirror", "record ACLToken BoundCIDRs", "record KVS Owner",
	"record Peering #40", "record Register Service.AI", "record Register Service.Proxy.Upstreams.Hedge", "record Session Priority", "record Unknown(60)",
}

func expectNewer(t *testing.T, r result) {
	t.Helper()
	want := append([]string{"ACL token BoundCIDRs", "key Owner", "peering Quota", "service AI", "service Proxy.Upstreams.Hedge", "session Priority"}, lostRecords...)
	slices.Sort(want)
	if got := slices.Compact(r.lost()); r.status != 2 || !slices.Equal(got, want) || len(r.Unchecked) > 0 {
		t.Errorf("exit %d, not checked %q, lost\n%q, want\n%q", r.status, r.Unchecked, got, want)
	}
}

// churn creates, changes and deletes objects until stop is closed.
func churn(t *testing.T, a *agenttest.Agent, stop <-chan struct{}) {
	write := writer(t, a)
	for i := 0; ; i++ {
		select {
		case <-stop:
			return
		default:
		}
		write("PUT", fmt.Sprintf("/v1/kv/bulk/%d", i%100), fmt.Sprint(i))
		write("PUT", "/v1/catalog/register", fmt.Sprintf(`{"Node":"n%d","Address":"192.0.2.1","Service":{"Service":"s","Port":%d},"Check":{"Name":"c","ServiceID":"s","Output":"%[2]d"}}`, i%7, i%999))
		write("PUT", "/v1/catalog/deregister", fmt.Sprintf(`{"Node":"n%d"}`, (i+3)%7))
		session := write("PUT", "/v1/session/create", `{"Node":"ext","NodeChecks":["alive"],"LockDelay":"1ms","Behavior":"delete"}`)
		write("PUT", "/v1/kv/busy/"+session+"?acquire="+session, "")
		policy := write("PUT", "/v1/acl/policy", fmt.Sprintf(`{"Name":"busy%d"}`, i))
		write("PUT", "/v1/acl/token", `{"Policies":[{"ID":"`+policy+`"}]}`)
		write("PUT", "/v1/config", fmt.Sprintf(`{"Kind":"service-intentions","Name":"busy","Sources":[{"Name":"s%d","Action":"allow"}]}`, i))
		write("DELETE", "/v1/acl/policy/"+policy, "")
		write("PUT", "/v1/session/destroy/"+session, "")
	}
}

func writer(t *testing.T, a *agenttest.Agent) func(method, path, body string) (id string) {
	return func(method, path, body string) string {
		id, err := send(a, method, path, body)
		if err != nil {
			t.Error(err)
		}
		return id
	}
}

// changeEverything includes changes that alter other objects without raising their index.
func changeEverything(t *testing.T, a *agenttest.Agent) {
	write := writer(t, a)
	write("PUT", "/v1/acl/policy/"+write("GET", "/v1/acl/policy/name/reads", ""), `{"Name":"renamed","Rules":"","Datacenters":null}`)
	write("DELETE", "/v1/acl/role/"+write("GET", "/v1/acl/role/name/readers", ""), "")
	write("DELETE", "/v1/acl/auth-method/ci", "")
	write("DELETE", "/v1/kv/bulk/1?recurse", "")
	write("PUT", "/v1/kv/app/password", "changed")
	write("PUT", "/v1/kv/app/new", "")
	write("PUT", "/v1/catalog/register", `{"Node":"ext","SkipNodeUpdate":true,"Service":{"ID":"web-1","Service":"web","Tags":["again"]}}`)
	write("PUT", "/v1/catalog/register", `{"Node":"new","Address":"192.0.2.7","Service":{"Service":"new"}}`)
	write("PUT", "/v1/config", `{"Kind":"terminating-gateway","Name":"egress","Services":[{"Name":"later"}]}`)
	write("DELETE", "/v1/config/tcp-route/sql", "")
	write("DELETE", "/v1/peering/other", "")
}

// testFaults checks that real losses are found, and that an incomplete comparison never succeeds.
func testFaults(t *testing.T, a *agenttest.Agent) {
	respond := func(path string, status int, header ...string) proxy {
		return proxy{intercept: func(w http.ResponseWriter, r *http.Request) bool {
			if r.URL.Path != path {
				return false
			}
			if len(header) > 0 {
				w.Header().Set(header[0], header[1])
			}
			w.WriteHeader(status)
			fmt.Fprint(w, map[bool]string{true: "[]", false: "secret-value"}[len(header) > 0])
			return true
		}}
	}
	without := func(recordType wire.MessageType, text string) proxy {
		return proxy{editRecord: func(t wire.MessageType, record []byte) []byte {
			if t == recordType && bytes.Contains(record, []byte(text)) {
				return nil
			}
			return record
		}}
	}
	replacing := func(old, by string) proxy {
		return proxy{editRecord: func(_ wire.MessageType, record []byte) []byte {
			return bytes.ReplaceAll(record, []byte(old), []byte(by))
		}}
	}
	snapshotsOnly := "5ec4e700-0000-4000-8000-000000000002"
	write := writer(t, a)
	write("PUT", "/v1/acl/policy", `{"Name":"snapshots","Rules":"acl = \"write\" operator = \"read\""}`)
	write("PUT", "/v1/acl/token", `{"SecretID":"`+snapshotsOnly+`","Policies":[{"Name":"snapshots"}]}`)
	tests := []struct {
		name   string
		proxy  proxy
		token  string
		status int
		want   string
	}{
		{"missing_key", without(wire.KVSRequestType, "lock/"), management, 2, "key: missing after the restore (1 object, such as lock/<id>)"},
		{"missing_session", without(wire.SessionRequestType, "leader"), management, 2, "session: missing after the restore (1 object, such as ext/leader)"},
		{"missing_policy", without(wire.ACLPolicySetRequestType, "reads"), management, 2, "ACL policy: missing after the restore (1 object, such as reads)"},
		{"other_value", replacing("secret-value", "secret-eulav"), management, 2, "key, field Value: restored with a different value (3 objects, such as app/password)"},
		{"other_rules", replacing(`policy = "read"`, `policy = "deny"`), management, 2, "ACL policy, field Rules: restored with a different value"},
		{"invalid_record", proxy{moreRecords: append([]byte{byte(wire.KVSRequestType)}, encode(object{"Flags": "secret-value"})...)}, management, 2, "snapshot: cannot be restored"},
		{"namespace", proxy{moreRecords: append([]byte{byte(wire.KVSRequestType)}, encode(object{"Key": "k", "Namespace": "team"})...)}, management, 2, "other namespaces"},
		{"error", respond("/v1/query", 500), management, 3, "prepared query: the response has status 500"},
		{"not_found_by_a_proxy", respond("/v1/kv/", 404), management, 3, "key: the response has status 404"},
		{"not_json", respond("/v1/session/list", 200), management, 3, "session: the response is not JSON"},
		{"redirect", respond("/v1/kv/", 301, "Location", "/v1/kv/none"), management, 3, "key: the response has status 301"},
		{"filtered", respond("/v1/session/list", 200, "X-Consul-Results-Filtered-By-ACLs", "true"), management, 3, "session: the token cannot read all of it"},
		{"anonymous", respond("/v1/acl/token/self", 403), management, 3, "permissions: "},
		{"unix_socket", proxy{socket: filepath.Join(t.TempDir(), "s")}, management, 4, "(2 objects, such as local)"},
		{"weak_token", proxy{}, snapshotsOnly, 3, "key: the token cannot read all of it"},
		{"no_snapshot", proxy{}, "5ec4e700-0000-4000-8000-000000000009", 1, ""},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			out, status := consul(t, "operator", "migrate", "rehearse", "-token", tt.token, tt.proxy.start(t, a))
			if status != tt.status || !strings.Contains(out, tt.want) {
				t.Errorf("exit %d, want %d and %q:\n%s", status, tt.status, tt.want, out)
			}
		})
	}
}

// testSnapshotCommands checks that inspect and the restore preview report the same losses, and only for a newer Consul.
func testSnapshotCommands(t *testing.T, a *agenttest.Agent) {
	for want, p := range map[int]proxy{0: {}, len(lostRecords): newerConsul()} {
		saved, err := http.Get(p.start(t, a) + "/v1/snapshot?token=" + management)
		agenttest.Check(t, err)
		archived, err := io.ReadAll(saved.Body)
		saved.Body.Close()
		agenttest.Check(t, err)
		file := filepath.Join(t.TempDir(), "saved.snap")
		agenttest.Check(t, os.WriteFile(file, archived, 0o600))
		const heading = "A restore would drop or ignore:\n"
		inspected, _ := consul(t, "snapshot", "inspect", file)
		_, losses, _ := strings.Cut(inspected, heading)
		if strings.Count(losses, "\n") != want || want > 0 && !strings.Contains(losses, `config entry ai-gateway: kept in snapshots, but has no effect (1 object, such as llm\x1b[2J)`) {
			t.Errorf("want %d losses:\n%s", want, inspected)
		}
		preview, err := exec.Command("consul", "snapshot", "restore", "-dry-run", "-token", management, "-http-addr", a.HTTPAddr, file).Output()
		agenttest.Check(t, err)
		if _, previewed, _ := strings.Cut(string(preview), heading); previewed != losses {
			t.Errorf("the preview reports\n%s\nbut inspect\n%s", previewed, losses)
		}
	}
}
