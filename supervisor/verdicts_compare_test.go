package supervisor

import (
	"encoding/json"
	"fmt"
	"html"
	"net/http"
	"regexp"
	"slices"
	"strings"

	hcli "github.com/hashicorp/cli"
	"github.com/hashicorp/consul/api"
	"github.com/miekg/dns"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/messages/statusrpc"
)

// comparison collects the differences between the pages and the other sources in one state.
type comparison struct {
	*verdictCluster
	status      statusrpc.Status  // from `consul status`
	statusExit  int               // its exit code
	health      map[string]string // the services' health, from `consul health`
	healthExit  int
	pages       map[string]string
	differences []string
}

var staleQuery = &api.QueryOptions{AllowStale: true}

func (c *verdictCluster) differences() []string {
	m := &comparison{verdictCluster: c, health: map[string]string{}, pages: map[string]string{}}
	var health struct {
		Services []struct{ Name, Health string }
	}
	m.statusExit, m.healthExit = c.run("status", &m.status), c.run("health", &health)
	for _, s := range health.Services {
		m.health[s.Name] = s.Health
	}
	for _, name := range verdictServices {
		m.compareService(name)
	}
	m.compareOverview(m.compareNodes())
	m.compareServers("overview")
	m.compareServers("agent/servers")
	return m.differences
}

// run runs a command, decodes its output if it has any, and returns its exit code.
func (c *verdictCluster) run(command string, into any) int {
	ui := hcli.NewMockUi()
	exit := c.commands[command](ui).Run([]string{"-http-addr=" + c.servers[0].at("http"), "-format=json"})
	if out := ui.OutputWriter.Bytes(); len(out) > 0 {
		agenttest.Check(c.t, json.Unmarshal(out, into))
	}
	return exit
}

func (m *comparison) page(path string) string {
	if m.pages[path] == "" {
		_, text := m.servers[0].ask(m.t, http.MethodGet, "/ui/dc1/"+path, "", "")
		m.pages[path] = html.UnescapeString(text)
	}
	return m.pages[path]
}

// find returns the first submatch of an expression in a page, or "".
func (m *comparison) find(path, expression string) string {
	if match := regexp.MustCompile(expression).FindStringSubmatch(m.page(path)); match != nil {
		return match[1]
	}
	return ""
}

// expect compares the first status that follows a text in a page.
func (m *comparison) expect(path, after, want string) {
	if got := m.find(path, `(?s)`+regexp.QuoteMeta(after)+`.*?class="status (\w+)`); got != want {
		m.differs("%s shows %q after %s, want %s", path, got, after, want)
	}
}

func (m *comparison) differs(format string, args ...any) {
	m.differences = append(m.differences, fmt.Sprintf(format, args...))
}

// known returns the state that a page must show for one in the catalog. If `consul health` cannot tell, nothing is passing.
func (m *comparison) known(state string) string {
	if m.healthExit == 3 && state == api.HealthPassing {
		return "unknown"
	}
	return state
}

func (m *comparison) compareService(name string) {
	instances, _, err := m.client.Health().Service(name, "", false, staleQuery)
	agenttest.Check(m.t, err)
	path, resolved, count := "services/"+name+"/instances", m.resolve(name), map[string]int{}
	for _, n := range instances {
		state, node := n.Checks.AggregatedStatus(), n.Node.Node
		count[state]++
		m.expect(path, `data-key="`+node+" "+name+`"`, m.known(state))
		m.expect(path+"/"+node+"/"+name, "</h1>", m.known(state))
		m.expect("nodes/"+node, `<tr data-key="`+name+`"`, m.known(state))
		shown := m.find(path, `data-key="`+node+" "+name+`"><td><span class="status (\w+)`)
		switch inDNS := slices.Contains(resolved, n.Service.Port); {
		case shown == api.HealthPassing && !inDNS, (shown == api.HealthCritical || shown == api.HealthMaint) && inDNS:
			m.differs("%s on %s is shown as %s, but in DNS: %t", name, node, shown, inDNS)
		}
	}
	want := fmt.Sprintf("%d of %d, %s", len(resolved), len(instances), m.health[name])
	if m.healthExit == 3 && count[api.HealthPassing] < len(instances) {
		return // the page shows the last known faults
	} else if m.healthExit == 3 {
		want = fmt.Sprintf("? of %d, unknown", len(instances))
	}
	for page, after := range map[string]string{"services": `data-key="` + name + `"`, path: "</h1>"} {
		got := m.find(page, `(?s)`+after+`.*?<span class="share"><span[^>]*>(.*?)</span>`)
		if got = strings.Replace(got, `<span class="hide">`, "", 1); got != want {
			m.differs("%s shows %s as %q, but DNS and `consul health` have %q", page, name, got, want)
		}
	}
}

// resolve returns the ports of a service's SRV records.
func (m *comparison) resolve(service string) (ports []int) {
	reply, _, err := (&dns.Client{Net: "tcp", Timeout: patience}).Exchange(new(dns.Msg).SetQuestion(service+".service.consul.", dns.TypeSRV), m.servers[0].at("dns"))
	agenttest.Check(m.t, err)
	for _, record := range reply.Answer {
		ports = append(ports, int(record.(*dns.SRV).Port))
	}
	return ports
}

// compareNodes reports whether all nodes are healthy.
func (m *comparison) compareNodes() (healthy bool) {
	nodes, _, err := m.client.Catalog().Nodes(staleQuery)
	agenttest.Check(m.t, err)
	healthy = true
	for _, n := range nodes {
		checks, _, err := m.client.Health().Node(n.Node, staleQuery)
		agenttest.Check(m.t, err)
		want := slices.DeleteFunc(slices.Clone(checks), func(c *api.HealthCheck) bool { return c.ServiceID != "" }).AggregatedStatus()
		switch {
		case m.hasProblem(n.Node, "server-failed"):
			want = api.HealthCritical
		case want == api.HealthPassing && (checks.AggregatedStatus() != api.HealthPassing || m.hasProblem(n.Node, "")):
			want = api.HealthWarning
		}
		m.expect("nodes", `data-key="`+n.Node+`"`, m.known(want))
		m.expect("nodes/"+n.Node, "</h1>", m.known(want))
		healthy = healthy && want == api.HealthPassing
	}
	return healthy
}

// hasProblem reports whether the status lists a node under a cause. An empty cause matches all.
func (m *comparison) hasProblem(node string, cause statusrpc.Cause) bool {
	return slices.ContainsFunc(m.status.Problems, func(p statusrpc.Problem) bool {
		return (cause == "" || p.Cause == cause) && slices.ContainsFunc(p.Entries, func(e statusrpc.Entry) bool { return e.Node == node })
	})
}

func (m *comparison) compareOverview(nodesHealthy bool) {
	title := m.find("overview", `<h1>(.*?)</h1>`)
	if well := m.statusExit == 0 && m.healthExit == 0 && nodesHealthy; well != (title == "All is well") {
		m.differs("the overview says %q; `consul status` exits with %d, `consul health` with %d, all nodes healthy: %t", title, m.statusExit, m.healthExit, nodesHealthy)
	}
	for _, p := range slices.Concat(m.status.Problems, m.status.Advice) {
		if !strings.Contains(m.page("overview"), p.Summary) {
			m.differs("the overview lacks %q", p.Summary)
		}
	}
	for name, health := range m.health {
		if down := strings.Contains(m.page("overview"), ">"+name+" is down<"); down != (health == "down") {
			m.differs("%s is %s, but down in the overview: %t", name, health, down)
		}
	}
	if figure := m.find("overview", `Healthy instances</dt><dd><b>(\w+)`); (figure == "unknown") != (m.healthExit == 3) {
		m.differs("the overview has %s healthy instances, and `consul health` exits with %d", figure, m.healthExit)
	}
}

func (m *comparison) compareServers(path string) {
	if len(m.status.Servers) != len(m.servers) {
		m.differs("the status has the servers %v", m.status.Servers)
	}
	for _, s := range m.status.Servers {
		want := api.HealthCritical
		if s.Working {
			want = m.known(api.HealthPassing)
		}
		if got := m.find(path, `status (\w+)">\w+</span></td>\s*<td class="main"><a [^>]*>`+s.Name+`</a></td>\s*<td>(?:leader|voter)`); got != want {
			m.differs("%s shows %s as %q, want %s", path, s.Name, got, want)
		}
	}
}
