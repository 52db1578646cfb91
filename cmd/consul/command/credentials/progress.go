package credentials

import (
	"fmt"
	"slices"
	"strings"

	"github.com/actor-consul/consul/cmd/consul/cli"
	"github.com/actor-consul/consul/messages/credentialrpc"
)

// maxNamed limits the nodes that one line names.
const maxNamed = 10

func overlap(a, b credentialrpc.Keys) bool { return a.CA && b.CA || a.GossipKey && b.GossipKey }

func rotateCommandLine(keys credentialrpc.Keys) string {
	if keys.CA {
		return "consul credentials rotate-ca"
	}
	return "consul credentials rotate-gossip-key"
}

func stepName(step credentialrpc.Step) string {
	steps := []credentialrpc.Step{credentialrpc.Distribute, credentialrpc.Activate, credentialrpc.Retire}
	return fmt.Sprintf("step %d of %d (%s)", slices.Index(steps, step)+1, len(steps), cli.Printable(string(step)))
}

// formatProgress describes the running rotation, which may precede the rotation of keys.
func formatProgress(s *credentialrpc.Status, keys credentialrpc.Keys) string {
	done, total := 0, 0
	for _, n := range s.Nodes {
		if n.Current {
			done++
		}
		if n.Current || n.Awaited {
			total++
		}
	}
	line := fmt.Sprintf("Rotating the %s, %s: %d of %d nodes", s.Rotation.Keys.Names(), stepName(s.Rotation.Step), done, total)
	if overlap(keys, s.Rotation.Queued) {
		line += "; next: a new " + s.Rotation.Queued.Names()
	}
	return line
}

// formatAwaited names the nodes that delay the rotation, with the remedies. It returns "" if there are none.
func formatAwaited(s *credentialrpc.Status, keys credentialrpc.Keys) string {
	var alive, down, unenrolled []string
	skippable := false
	for _, n := range s.Nodes {
		needsItsVote := n.Server && (keys.CA || s.Rotation.Keys.CA)
		skippable = skippable || n.Awaited && !needsItsVote
		switch {
		case !n.Awaited:
		case n.Enrolled.IsZero():
			unenrolled = append(unenrolled, n.Node)
		case n.Member == "failed":
			down = append(down, n.Node)
		default:
			alive = append(alive, n.Node)
		}
	}
	lines := slices.Concat(
		nodesLine("Waiting for %s (no confirmation yet). If this lasts, check the agent's log.", alive),
		nodesLine("Waiting for %s (failed). Start the agent, or if it is gone for good: consul credentials remove -keep-join-token NODE", down),
		nodesLine("Waiting for %s (not enrolled). Restart the agent with -join-token-file; skipping it cuts it off.", unenrolled),
	)
	if skippable {
		lines = append(lines, "To continue without a node: "+rotateCommandLine(keys)+" -skip=NODE")
	}
	return cli.Indent(strings.Join(lines, "\n"))
}

// formatOutcome reports a completed rotation, and the nodes that missed it.
func formatOutcome(s *credentialrpc.Status, keys credentialrpc.Keys) string {
	var behind, unenrolled []string
	for _, n := range s.Nodes {
		switch {
		case n.Current, n.Awaited, n.Ephemeral && n.Member != "alive": // an awaited node is behind only in the next rotation
		case !n.Enrolled.IsZero():
			behind = append(behind, n.Node)
		case n.Member == "alive":
			unenrolled = append(unenrolled, n.Node)
		}
	}
	return strings.Join(slices.Concat(
		[]string{"Rotated the " + keys.Names() + "."},
		nodesLine("These nodes are behind, and will catch up when they return: %s", behind),
		nodesLine("These nodes are not enrolled, and need a join token to get the new keys: %s", unenrolled),
	), "\n")
}

// nodesLine returns one line that names the nodes, or nil if there are none.
func nodesLine(format string, nodes []string) []string {
	if len(nodes) == 0 {
		return nil
	}
	names := cli.Printable(strings.Join(nodes[:min(len(nodes), maxNamed)], ", "))
	if len(nodes) > maxNamed {
		names += fmt.Sprintf(" and %d more", len(nodes)-maxNamed)
	}
	return []string{fmt.Sprintf(format, names)}
}
