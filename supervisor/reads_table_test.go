package supervisor

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
)

// anyOf returns an expression that matches a text which begins with one of the expressions.
func anyOf(prefixes ...string) *regexp.Regexp {
	return regexp.MustCompile(`^(` + strings.Join(prefixes, "|") + `)`)
}

// These expressions classify reads. A new route that matches none must work wherever a server responds.
var (
	// needsNoServer must work on every agent during an outage.
	needsNoServer = anyOf(
		`/$`, `/robots.txt`, `/debug/`, `/v1/openapi.json`, `/v1/event/list`, `/v1/operator/status`, `/v1/agent/`,
		`/ui/~/login`, `/ui/dc1/agent($|/actors|/members|/log|/leave)`, `consul (actors|info|maint|members|status)`,
	)
	// inReplica must work on a client agent without servers, if the read may be stale.
	inReplica = anyOf(`/v1/catalog/(node|service)`, `/v1/health/(node|checks|service|state)/`, `consul catalog (nodes|services)`)
	// needsLeader may fail on a server without a leader, even if the read may be stale.
	needsLeader = anyOf(
		`/v1/connect/(ca/status|traffic)`, `/v1/join-tokens`, `/v1/operator/(credentials|autopilot/(health|state))`, `/ui/dc1/acls/enrollment`,
		`consul operator autopilot state`, `consul health`,
	)
	// changesByItself shows recent requests or conditions, so only its status is compared.
	changesByItself = anyOf(`/v1/operator/(status|top)`, `/ui/dc1/agent/(top|log)`, `consul (status|operator top)`)
	// onlyOnServers is rejected by a client agent.
	onlyOnServers = anyOf(`/v1/operator/raft/recovery`)
	// failsInFixture has an error status in this cluster, which must be the same on every agent.
	failsInFixture = anyOf(`/v1/agent/health/service/`, `/v1/coordinate/node/`, `/v1/internal/ui/metrics-proxy/`, `/v1/operator/keyring`, `consul keyring`)

	// notListing matches the commands that change or create something, or run a program.
	notListing = anyOf(
		`.* (create|delete|update|clone|write|put|import|revoke|remove|rotate|set|init|register|deregister)\b`,
		`(agent|apply|debug|event|exec|export|force-leave|join|keygen|leave|lock|login|logout|reload|services export)$`,
		`acl bootstrap`, `actors restart`, `connect (envoy|expose|proxy|redirect-traffic)$`, `operator raft (recover|transfer-leader)`,
		`peering (establish|generate-token)`, `snapshot (activate|agent|restore|save)`,
	)
	// notPlainRead matches the commands that show something, but run until they are stopped, or depend on more than an agent's data.
	notPlainRead = anyOf(
		`(diff|monitor|rtt|validate|version|watch)$`, `actors trace`, `operator (migrate|ok-to-stop)`, `snapshot `, `troubleshoot `,
	)
)

// withoutFormat gives the reason for each command that shows something, but lacks -format=json.
var withoutFormat = map[string]string{
	"monitor":             "it has -log-json, like the agent and Consul",
	"watch":               "it prints only JSON, in Consul's layout, or its handler's output",
	"snapshot decode":     "it prints only JSON, one record per line",
	"validate":            "its result is the exit status",
	"operator ok-to-stop": "its result is the exit status",
}

// notRunAsJSON gives the reason for each command that has -format=json, but that TestJSONOutput cannot run.
var notRunAsJSON = map[string]string{
	"actors trace":           "it streams one value per line",
	"troubleshoot proxy":     "it needs a proxy; TestTroubleshootJSON runs it",
	"troubleshoot upstreams": "it needs a proxy; TestTroubleshootJSON runs it",
}

// commandArguments holds the arguments of the listing commands that need any. Each string is one run.
var commandArguments = map[string][]string{
	"acl auth-method read":         {"-name=victim"},
	"acl binding-rule read":        {"-id={victim-rule}"},
	"acl explain":                  {"-accessor={victim-token} service:read victim"},
	"acl policy read":              {"-name=victim"},
	"acl role read":                {"-name=victim"},
	"acl templated-policy preview": {"-name=builtin/dns"},
	"acl templated-policy read":    {"-name=builtin/dns"},
	"acl token read":               {"-accessor-id={victim-token}"},
	"catalog nodes":                {"", "-service=victim"},
	"catalog services":             {"", "-node=victim-node", "-tags"},
	"config list":                  {"-kind=service-defaults"},
	"config read":                  {"-kind=service-defaults -name=victim"},
	"diff":                         {"{directory}"},
	"health":                       {"consul"},
	"intention check":              {"victim-client victim"},
	"intention get":                {"victim-client victim"},
	"intention match":              {"victim"},
	"keyring":                      {"-list"},
	"kv get":                       {"victim/key", "-keys", "-recurse", "-keys -recurse"},
	"kv history":                   {"victim/key"},
	"operator feature get":         {"localized-dns"},
	"peering exported-services":    {"-name=victim-peer"},
	"peering read":                 {"-name=victim-peer"},
	"rtt":                          {"victim-gateways victim-gateways"},
	"snapshot inspect":             {"{snapshot}"},
	"troubleshoot dns":             {"victim.service.consul"},
	"troubleshoot ports":           {"-host=127.0.0.1 -ports={http-port}"},
}

// readGrants are the rules from which each read's token is built. The widest ones come first, so that they are dropped first.
var readGrants = []string{
	`acl = "write"`, `operator = "write"`, `service "victim" { policy = "write" }`, `key "victim/key" { policy = "write" }`,
	`acl = "read"`, `operator = "read"`, `mesh = "read"`, `peering = "read"`, `keyring = "read"`, `agent_prefix "" { policy = "read" }`,
	`query_prefix "" { policy = "read" }`, `event_prefix "" { policy = "read" }`, `session_prefix "" { policy = "read" }`,
	`key_prefix "" { policy = "read" }`, `node_prefix "" { policy = "read" }`, `service_prefix "" { policy = "read" }`,
}

// readRow is a GET request or a command.
type readRow struct {
	path          string
	command, args string

	token   string // has only the grants that the read needs
	healthy readSummary
}

func (r *readRow) String() string {
	if r.command == "" {
		return r.path
	}
	return strings.TrimSpace("consul " + r.command + " " + r.args)
}

func (r *readRow) is(class *regexp.Regexp) bool { return class.MatchString(r.String()) }

func (r *readRow) isPage() bool { return strings.HasPrefix(r.path, "/ui/") }

// readRows takes the routes and pages from the permission matrix, which another test keeps complete.
func readRows(t *testing.T) (rows []*readRow) {
	for _, row := range matrixRows(t) {
		switch path, isRoute := strings.CutPrefix(row.entry, "GET "); {
		case isRoute && row.expect != "fatal":
			rows = append(rows, &readRow{path: path + row.rest})
		case strings.HasPrefix(row.entry, "UI GET "):
			rows = append(rows, &readRow{path: uiPath(row.rest)})
		}
	}
	return append(rows, slices.DeleteFunc(commandRows(t), func(r *readRow) bool { return notPlainRead.MatchString(r.command) })...)
}

// commandRows returns the runs of each command that shows something. It takes the commands from their reference, which is generated.
func commandRows(t *testing.T) (rows []*readRow) {
	reference, err := os.ReadFile("../docs/reference/commands.md")
	agenttest.Check(t, err)
	for _, m := range regexp.MustCompile("(?m)^\\| `([a-z][a-z -]*)`").FindAllStringSubmatch(string(reference), -1) {
		runs := commandArguments[m[1]]
		if runs == nil && !notListing.MatchString(m[1]) {
			runs = []string{""}
		}
		for _, args := range runs {
			rows = append(rows, &readRow{command: m[1], args: args})
		}
	}
	for command := range commandArguments {
		if !slices.ContainsFunc(rows, func(r *readRow) bool { return r.command == command }) {
			t.Errorf("the reference has no command %q", command)
		}
	}
	return rows
}
