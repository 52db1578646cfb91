// Package condition defines the causes of problems with their remedies, and lets actors report conditions to their supervisor.
//
// Agents exchange only a cause and its parameters. The remedy comes from this package, so a compromised agent cannot choose the
// commands that an operator is advised to run.
package condition

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages/statusrpc"
)

// Definition describes a cause.
type Definition struct {
	Cause    statusrpc.Cause
	Severity statusrpc.Severity
	Summary  string // a heading without a final period

	// Remedy may contain {node}, {address}, {datacenter}, {service} and {subject}. Commands get the values quoted for a shell. A
	// condition that arrives by gossip has no service or subject, and gets a general remedy if it needs one.
	Remedy []statusrpc.Step

	// After is how long a condition must last before it counts, so that a normal start or election raises no alarm.
	After time.Duration
	// Explains lists the symptoms of this cause. They are omitted for a node that has the cause.
	Explains []statusrpc.Cause
	// DisablesServer means that a server with this cause does not count towards the failure tolerance.
	DisablesServer bool
	// BlocksRequests means that the agent cannot call any server, so its failed requests name this cause.
	BlocksRequests bool
	// Needs is required to read the condition, in addition to the permissions for its node and service. Optional.
	Needs acl.Right
}

// definitions is complete once the package is initialized.
var definitions = map[statusrpc.Cause]Definition{}

func define(d Definition) statusrpc.Cause {
	definitions[d.Cause] = d
	return d.Cause
}

// All returns the definitions, sorted by cause.
func All() []Definition {
	return slices.SortedFunc(maps.Values(definitions), func(a, b Definition) int { return cmp.Compare(a.Cause, b.Cause) })
}

// Unrecognized stands for the causes of later releases.
var Unrecognized = define(Definition{
	Cause: "unrecognized", Severity: statusrpc.Warning, Summary: "An agent of a later release reports a problem",
	Remedy: []statusrpc.Step{{Text: "Read the log of {node}, and upgrade the servers."}},
})

// Lookup returns the definition of a cause, or else of Unrecognized.
func Lookup(cause statusrpc.Cause) Definition {
	if d, ok := definitions[cause]; ok {
		return d
	}
	return definitions[Unrecognized]
}

// PreventsReports reports whether a cause can keep an agent from calling the servers with its agent token.
func PreventsReports(cause statusrpc.Cause) bool {
	return slices.Contains(Lookup(cause).Explains, CannotReport)
}

// Remedy returns the steps that resolve a condition of a node. secure means that the cluster manages its credentials.
func Remedy(c statusrpc.NodeCondition, datacenter string, secure bool) []statusrpc.Step {
	address := "ADDRESS"
	if c.Address.IsValid() {
		address = c.Address.String()
	}
	replacer := func(quote func(string) string) *strings.Replacer {
		return strings.NewReplacer("{node}", quote(c.Node), "{address}", quote(address), "{datacenter}", quote(datacenter),
			"{service}", quote(c.Service), "{subject}", quote(c.Subject))
	}
	text, command := replacer(strings.Clone), replacer(statusrpc.ShellWord)
	steps := slices.Clone(Lookup(c.Cause).Remedy)
	if instead, ok := secureRemedies[c.Cause]; ok && secure && !c.Unenrolled {
		steps = slices.Clone(instead)
	}
	for i, s := range steps {
		if both := s.Text + s.Command; c.Service == "" && strings.Contains(both, "{service}") || c.Subject == "" && strings.Contains(both, "{subject}") {
			return []statusrpc.Step{{Text: text.Replace("Read the log of {node}. The details and the remedy appear here once it can report to the leader.")}}
		}
		steps[i] = statusrpc.Step{Text: text.Replace(s.Text), Command: command.Replace(s.Command)}
	}
	return steps
}
