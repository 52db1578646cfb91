package logfields

import (
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
)

func TestMain(m *testing.M) { agenttest.Main(m) }

const (
	token      = "5ec2e7aa-0000-4000-8000-00000000c0de"
	oddCheckID = `zzport "quoted" a=b`
)

var (
	names = regexp.MustCompile(`zz[a-z0-9-]+`) // every name in this test
	// At the INFO level, addresses and IDs also count. The other levels include the libraries' errors, which are free text.
	identifiers = regexp.MustCompile(names.String() + `|\d+\.\d+\.\d+\.\d+(:\d+)?|[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}`)
)

// outsideActors matches the lines that the process writes around its actor tree.
var outsideActors = regexp.MustCompile(`^(caught signal|actor system|dead letter|Ctrl-C)`)

func TestLifeOfCluster(t *testing.T) {
	agents, actors := runCluster(t)
	var lines []line
	for _, a := range agents {
		if strings.Contains(a.Output(), token) {
			t.Errorf("the log of %s contains the token", a.Name)
		}
		for text := range strings.Lines(a.Output()) {
			lines = append(lines, parse(t, text))
		}
	}
	types := map[string]string{}
	for _, l := range lines {
		l.checkTypes(t, types)
		if l.get("@module") == "console" { // the banner
			continue
		}
		l.checkNames(t)
		if !slices.Contains(actors, l.get("actor")) && !outsideActors.MatchString(l.get("@message")) {
			t.Errorf("the line names no actor that `consul actors` shows: %s", l.text)
		}
	}
	for _, want := range []map[string]string{
		{"actor": "gossip-lan", "node": "zznode3", "status": "alive"},
		{"actor": "gossip-lan", "node": "zznode3", "status": "left"},
		{"actor": "gossip-lan", "node": "zznode4", "status": "failed"},
		{"actor": "gossip-wan", "node": "zzfar.zzwest", "status": "alive"},
		{"actor": "health", "check": oddCheckID, "service": "zzshop-1", "service_name": "zzshop", "status": "critical"},
		{"actor": "local", "service": "zzshop-1", "service_name": "zzshop", "status": "deregistered"},
		{"actor": "raft", "status": "leader"},
		{"actor": "raft", "tally": "2", "@message": "Election won. Tally: 2"},
		{"actor": "leave", "step": "leave the LAN pool", "owner": "gossip-lan"},
		{"actor": "dns", "lifecycle": "stopped"},
	} {
		if !slices.ContainsFunc(lines, func(l line) bool { return l.has(want) }) {
			t.Errorf("no line has the fields %q", want)
		}
	}
	if types["stop_order"] != "[]interface {}" || types["term"] != "float64" || types["duration"] != "string" {
		t.Errorf("stop_order, term or duration is missing, or has the wrong type: %v", types)
	}
}

// runCluster takes a cluster through joins, registrations, a leave, a failure, an election and a restart.
func runCluster(t *testing.T) (agents []*agenttest.Agent, actors []string) {
	args := append(agenttest.ACLs(token, "agent", "default"), "-log-json", "-log-level", "debug", "-hcl", `primary_datacenter = "zzeast"`)
	c := agenttest.StartCluster(t, agenttest.Spec{
		Servers: 3, Clients: 2, Options: agenttest.Options{GRPC: true, Args: slices.Concat(args, []string{"-datacenter", "zzeast"})},
		Customize: func(i int, o *agenttest.Options) { o.Name = fmt.Sprint("zznode", i) },
	})
	leader, leaving, failing := c.Leader(), c.Clients[0], c.Clients[1]
	leader.AwaitHealthy(3)
	far := agenttest.StartServer(t, agenttest.Options{Name: "zzfar", Args: append(args, "-datacenter", "zzwest", "-retry-join-wan", leader.WANAddr)})
	actors = slices.Concat([]string{"agent"}, actorsOf(t, leader), actorsOf(t, leaving))

	useService(t, leaving)
	leaving.Interrupt()
	leaving.Wait()
	leader.AwaitOutput(`zznode3' left|EventMemberLeave: zznode3`)
	leader.AwaitOutput(`zznode4' joined`)
	failing.Kill()
	leader.AwaitOutput(`EventMemberFailed: zznode4`)
	agenttest.Check(t, leader.Client().Agent().ForceLeavePrune(failing.Name))

	leader.Interrupt()
	leader.Wait()
	agenttest.AwaitLeader(c.Others(leader)...)
	far.Restart()
	far.AwaitLeader()
	agents = append(c.Agents(), far)
	for _, a := range agents {
		a.Terminate()
		a.Wait()
	}
	return agents, actors
}

func useService(t *testing.T, a *agenttest.Agent) {
	a.AwaitLeader()
	local := a.Client().Agent()
	check := &api.AgentServiceCheck{CheckID: oddCheckID, Status: api.HealthPassing, TCP: fmt.Sprint("127.0.0.1:", agenttest.FreePort(t)), Interval: "1s"}
	agenttest.Check(t, local.ServiceRegister(&api.AgentServiceRegistration{ID: "zzshop-1", Name: "zzshop", Tags: []string{"no tag"}, Check: check}))
	a.AwaitOutput(`Check is now critical`)
	agenttest.Check(t, local.EnableServiceMaintenance("zzshop-1", ""))
	a.AwaitOutput(`Synced service 'zzshop-1'`)
	agenttest.Check(t, local.Reload())
	agenttest.Check(t, local.ServiceDeregister("zzshop-1"))
	a.AwaitOutput(`Deregistered service`)
}

func actorsOf(t *testing.T, a *agenttest.Agent) (names []string) {
	a.AwaitLeader()
	var actors []struct{ Name string }
	_, err := a.Client().Raw().Query("/v1/agent/actors", &actors, nil)
	agenttest.Check(t, err)
	for _, actor := range actors {
		names = append(names, actor.Name)
	}
	return names
}

// line is a decoded line of the JSON log.
type line struct {
	text   string
	values map[string]any
}

// parse fails on a repeated key, which Elasticsearch rejects and json.Unmarshal hides.
func parse(t *testing.T, text string) line {
	l, decoder := line{text, map[string]any{}}, json.NewDecoder(strings.NewReader(text))
	_, err := decoder.Token()
	agenttest.Check(t, err)
	for decoder.More() {
		key, err := decoder.Token()
		agenttest.Check(t, err)
		var value any
		agenttest.Check(t, decoder.Decode(&value))
		if _, repeated := l.values[key.(string)]; repeated {
			t.Errorf("the key %s is repeated: %s", key, text)
		}
		l.values[key.(string)] = value
	}
	return l
}

func (l line) get(key string) string {
	if l.values[key] == nil {
		return ""
	}
	return fmt.Sprint(l.values[key])
}

func (l line) has(fields map[string]string) bool {
	for key, value := range fields {
		if l.get(key) != value {
			return false
		}
	}
	return true
}

func (l line) checkTypes(t *testing.T, seen map[string]string) {
	for key, value := range l.values {
		kind := fmt.Sprintf("%T", value)
		if seen[key] != "" && seen[key] != kind {
			t.Errorf("the key %s has the types %s and %s: %s", key, seen[key], kind, l.text)
		}
		seen[key] = kind
	}
}

func (l line) checkNames(t *testing.T) {
	distinctive := names
	if l.get("@level") == "info" {
		distinctive = identifiers
	}
	var inFields []string
	for key := range l.values {
		if key != "@message" {
			inFields = append(inFields, distinctive.FindAllString(l.get(key), -1)...)
		}
	}
	for _, name := range distinctive.FindAllString(l.get("@message"), -1) {
		if !slices.Contains(inFields, name) {
			t.Errorf("%s is in the message, but in no field: %s", name, l.text)
		}
	}
}
