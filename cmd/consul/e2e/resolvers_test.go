package e2e

import (
	"flag"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"text/template"
	"time"

	"github.com/hashicorp/consul/api"
	"github.com/miekg/dns"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
)

var runResolvers = flag.Bool("resolvers", false, "run TestResolvers, with resolvers and a proxy that must be installed")

// resolver is a program that forwards queries for the zone consul to the agent.
type resolver struct {
	name, program string
	args          string // a template for the arguments
	config        string // a template for the configuration file
	heading       string // of the part of docs/reference/dns.md that the configuration comes from; empty: none
}

// resolverData is the data for the templates of a resolver.
type resolverData struct {
	Dir, File, Host, Port string // of the resolver
	Agent, AgentPort      string // the agent's DNS address

	Page []string // the blocks of the page, with the agent's address
}

// resolvers are resolvers in the configurations that docs/reference/dns.md shows, and in one more, with strict checks.
var resolvers = []resolver{
	{"unbound_forward", "unbound", "-d -p -c {{.File}}", unboundHead + `
server:
  do-not-query-localhost: no
  domain-insecure: "consul."
  domain-insecure: "10.in-addr.arpa."
  local-zone: "10.in-addr.arpa." nodefault
forward-zone:
  name: "consul."
  forward-addr: {{.Agent}}@{{.AgentPort}}
forward-zone:
  name: "10.in-addr.arpa."
  forward-addr: {{.Agent}}@{{.AgentPort}}
`, ""},
	{"unbound", "unbound", "-d -p -c {{.File}}", unboundHead + "{{index .Page 0}}", "### Unbound"},
	{"bind9", "named", "-g -c {{.File}} -n 1", `
options {
  directory "{{.Dir}}"; pid-file none; session-keyfile none; managed-keys-directory "{{.Dir}}"; lock-file none;
  listen-on port {{.Port}} { {{.Host}}; }; listen-on-v6 { none; };
  recursion yes; dnssec-validation no; empty-zones-enable no; qname-minimization strict;
  max-records-per-type 0;
  {{index .Page 1}}
};
controls {};
{{index .Page 0}}
`, "### BIND"},
	{"dnsmasq", "dnsmasq", "-k -C {{.File}} --user=root --pid-file= -p {{.Port}} -a {{.Host}} --bind-interfaces --no-resolv --no-hosts", "{{index .Page 0}}", "### dnsmasq"},
}

// unboundHead configures unbound with all strict checks: random upper and lower case in names, query name
// minimisation, and no names below one that does not exist.
const unboundHead = `
server:
  interface: {{.Host}}@{{.Port}}
  username: ""
  chroot: ""
  directory: "{{.Dir}}"
  pidfile: ""
  use-syslog: no
  module-config: "validator iterator"
  use-caps-for-id: yes
  qname-minimisation-strict: yes
  harden-below-nxdomain: yes
  harden-referral-path: yes
  harden-large-queries: yes
  harden-short-bufsize: yes
  access-control: 127.0.0.0/8 allow
remote-control:
  control-enable: no
`

// TestResolvers queries the agent through strict resolvers, and lets a proxy find its servers with SRV records.
func TestResolvers(t *testing.T) {
	if !*runResolvers {
		t.Skip("needs unbound, bind9, dnsmasq and haproxy: make interop")
	}
	a := agenttest.StartServer(t, agenttest.Options{Name: "gold", Args: []string{"-hcl", "dns_config { enable_truncate = true }"}})
	populate(t, a)
	for _, r := range resolvers {
		t.Run(r.name, func(t *testing.T) { r.check(t, a) })
	}
	t.Run("haproxy", func(t *testing.T) { checkProxy(t, a) })
}

// populate registers the nodes n1 to n300, each with an instance of the service crowd, and the first three also with one
// of web. It also registers names that contain dots.
func populate(t *testing.T, a *agenttest.Agent) {
	t.Helper()
	client := a.Client()
	for i := 1; i <= 300; i++ {
		reg := &api.CatalogRegistration{Node: fmt.Sprintf("n%d", i), Address: fmt.Sprintf("10.0.%d.%d", i/200, i%200+1), NodeMeta: map[string]string{"rack": "r1"}}
		for _, service := range []string{"crowd", "web"} {
			if service == "web" && i > 3 {
				continue
			}
			reg.Service = &api.AgentService{Service: service, Port: 8000 + i, Tags: []string{"v1"}}
			if _, err := client.Catalog().Register(reg, nil); err != nil {
				t.Fatal(err)
			}
		}
	}
	dotted := &api.CatalogRegistration{Node: "rack.1", Address: "10.0.9.9", Service: &api.AgentService{Service: "dotted", Port: 1, Tags: []string{"a.b"}}}
	if _, err := client.Catalog().Register(dotted, nil); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"qw", "with.dots"} {
		query := &api.PreparedQueryDefinition{Name: name, Service: api.ServiceQuery{Service: "dotted"}}
		if _, _, err := client.PreparedQuery().Create(query, nil); err != nil {
			t.Fatal(err)
		}
	}
}

// launch starts the program with its configuration, and kills it when the test ends. If the test has failed, it logs the
// output of the program.
func (r resolver) launch(t *testing.T, a *agenttest.Agent) resolverData {
	t.Helper()
	host, port, err := net.SplitHostPort(a.DNSAddr)
	if err != nil {
		t.Fatal(err)
	}
	data := resolverData{Dir: t.TempDir(), Host: "127.0.0.1", Port: fmt.Sprint(agenttest.FreePort(t)), Agent: host, AgentPort: port}
	data.File, data.Page = filepath.Join(data.Dir, "config"), forwarding(t, r.heading, host, port)
	if err := os.WriteFile(data.File, []byte(fill(t, r.config, data)), 0o600); err != nil {
		t.Fatal(err)
	}
	output, err := os.Create(filepath.Join(data.Dir, "output"))
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(r.program, strings.Fields(fill(t, r.args, data))...)
	cmd.Stdout, cmd.Stderr = output, output
	if err := cmd.Start(); err != nil {
		t.Fatalf("%v; make interop installs it", err)
	}
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
		_ = output.Close()
		if text, err := os.ReadFile(output.Name()); t.Failed() && err == nil {
			t.Logf("output of %s:\n%s", r.program, text[max(0, len(text)-2000):])
		}
	})
	return data
}

// forwarding returns the blocks below a heading of docs/reference/dns.md, with the address of the agent.
func forwarding(t *testing.T, heading, agent, port string) []string {
	t.Helper()
	page, err := os.ReadFile(filepath.Join("..", "..", "..", "docs", "reference", "dns.md"))
	if err != nil {
		t.Fatal(err)
	}
	_, text, _ := strings.Cut(string(page), heading+"\n")
	text, _, _ = strings.Cut(text, "\n### ")
	return fenced(strings.NewReplacer("127.0.0.1", agent, "8600", port).Replace(text), "conf")
}

// fenced returns the blocks of a language in a page.
func fenced(text, language string) (blocks []string) {
	for _, m := range regexp.MustCompile("(?s)```"+language+"\n(.*?)```").FindAllStringSubmatch(text, -1) {
		blocks = append(blocks, m[1])
	}
	return blocks
}

// fill executes a template.
func fill(t *testing.T, text string, data resolverData) string {
	t.Helper()
	var b strings.Builder
	if err := template.Must(template.New("").Parse(text)).Execute(&b, data); err != nil {
		t.Fatal(err)
	}
	return b.String()
}

// check checks that the resolver accepts the agent's answers.
func (r resolver) check(t *testing.T, a *agenttest.Agent) {
	data := r.launch(t, a)
	addr := net.JoinHostPort(data.Host, data.Port)
	a.Await("answer through "+r.name, func() bool {
		m, _, err := new(dns.Client).Exchange(new(dns.Msg).SetQuestion("web.service.consul.", dns.TypeA), addr)
		return err == nil && m.Rcode == dns.RcodeSuccess
	})
	for _, tc := range []struct {
		question string
		rcode    int
		answers  int
		some     string // a text in at least one of the answers
	}{
		{"web.service.consul A", dns.RcodeSuccess, 3, "10.0.0.2"},
		{"WEB.serVICE.Consul A", dns.RcodeSuccess, 3, "10.0.0.3"},
		{"v1.web.service.consul A", dns.RcodeSuccess, 3, "10.0.0.4"},
		{"web.service.dc1.consul A", dns.RcodeSuccess, 3, "10.0.0.4"},
		{"web.service.consul SRV", dns.RcodeSuccess, 3, "1 1 8001 n1.node.dc1.consul."},
		{"_web._tcp.service.consul SRV", dns.RcodeSuccess, 3, "1 1 8002 n2.node.dc1.consul."},
		{"web.service.consul AAAA", dns.RcodeSuccess, 0, ""},
		{"n1.node.consul A", dns.RcodeSuccess, 1, "10.0.0.2"},
		{"n1.node.consul TXT", dns.RcodeSuccess, 1, "rack=r1"},
		{"n1.node.consul AAAA", dns.RcodeSuccess, 0, ""},
		{"0a000001.addr.consul A", dns.RcodeSuccess, 1, "10.0.0.1"},
		{"nope.service.consul A", dns.RcodeNameError, 0, ""},
		{"nope.node.consul A", dns.RcodeNameError, 0, ""},
		{"consul SOA", dns.RcodeSuccess, 1, "hostmaster.consul."},
		{"consul NS", dns.RcodeSuccess, 1, "gold.node.dc1.consul."},
		{"2.0.0.10.in-addr.arpa PTR", dns.RcodeSuccess, 1, "n1.node.dc1.consul."},
		{"99.9.9.10.in-addr.arpa PTR", dns.RcodeNameError, 0, ""},
		{"2.0.0.10.in-addr.arpa A", dns.RcodeSuccess, 0, ""},
		{"_web._tcp.dc1.consul SRV", dns.RcodeSuccess, 3, "1 1 8003 n3.node.dc1.consul."},
		{"_qw._tcp.query.consul SRV", dns.RcodeSuccess, 1, "1 1 1 rack.1.node.dc1.consul."},
		{"with.dots.query.consul A", dns.RcodeSuccess, 1, "10.0.9.9"},
		{"rack.1.node.consul A", dns.RcodeSuccess, 1, "10.0.9.9"},
		{"a.b.dotted.service.consul A", dns.RcodeSuccess, 1, "10.0.9.9"},
		{"nope.1.node.consul A", dns.RcodeNameError, 0, ""},
		{"crowd.service.consul A", dns.RcodeSuccess, 300, "10.0.1.101"},
		{"crowd.service.consul SRV", dns.RcodeSuccess, 300, "1 1 8300 n300.node.dc1.consul."},
	} {
		name, qtype, _ := strings.Cut(tc.question, " ")
		req := new(dns.Msg).SetQuestion(dns.Fqdn(name), dns.StringToType[qtype])
		m, _, err := (&dns.Client{Net: "tcp", Timeout: 10 * time.Second}).Exchange(req, addr)
		if err != nil {
			t.Errorf("%s: %v", tc.question, err)
			continue
		}
		found := tc.some == "" || slices.ContainsFunc(m.Answer, func(rr dns.RR) bool { return strings.Contains(rr.String(), tc.some) })
		if m.Rcode != tc.rcode || len(m.Answer) != tc.answers || !found {
			t.Errorf("%s: %s with %d answers, want %s with %d and %q", tc.question,
				dns.RcodeToString[m.Rcode], len(m.Answer), dns.RcodeToString[tc.rcode], tc.answers, tc.some)
		}
	}
}

// checkProxy checks that haproxy finds the servers of a backend with SRV records, and removes a server when its check
// becomes critical.
func checkProxy(t *testing.T, a *agenttest.Agent) {
	p := resolver{"haproxy", "haproxy", "-db -f {{.File}}", `
global
  stats socket {{.Dir}}/stats level admin
defaults
  mode tcp
  timeout connect 1s
  timeout client 1s
  timeout server 1s
resolvers consul
  nameserver agent {{.Agent}}:{{.AgentPort}}
  accepted_payload_size 8192
  hold valid 100ms
  hold obsolete 100ms
  timeout resolve 100ms
frontend in
  bind {{.Host}}:{{.Port}}
  default_backend web
backend web
  server-template web 5 _web._tcp.service.consul resolvers consul resolve-prefer ipv4 init-addr none
`, ""}
	data := p.launch(t, a)
	servers := func(want ...string) func() bool {
		return func() bool { return slices.Equal(proxied(filepath.Join(data.Dir, "stats")), want) }
	}
	a.Await("be found by haproxy", servers("10.0.0.2:8001", "10.0.0.3:8002", "10.0.0.4:8003"))
	critical := &api.CatalogRegistration{Node: "n2", SkipNodeUpdate: true, Check: &api.AgentCheck{Node: "n2", CheckID: "c", Name: "c", Status: api.HealthCritical}}
	if _, err := a.Client().Catalog().Register(critical, nil); err != nil {
		t.Fatal(err)
	}
	a.Await("be removed by haproxy on the critical node", servers("10.0.0.2:8001", "10.0.0.4:8003"))
}

// proxied returns the addresses of the servers that haproxy considers up.
func proxied(socket string) (found []string) {
	c, err := net.Dial("unix", socket)
	if err != nil {
		return nil
	}
	defer c.Close()
	if _, err := io.WriteString(c, "show servers state web\n"); err != nil {
		return nil
	}
	text, err := io.ReadAll(c)
	if err != nil {
		return nil
	}
	const address, state, port, up = 4, 5, 18, "2" // columns of the answer
	for line := range strings.Lines(string(text)) {
		f := strings.Fields(line)
		if len(f) > port && f[1] == "web" && f[state] == up {
			found = append(found, net.JoinHostPort(f[address], f[port]))
		}
	}
	slices.Sort(found)
	return found
}
