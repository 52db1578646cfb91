package cli

import (
	"maps"
	"slices"
	"strings"

	"github.com/actor-consul/consul/actors/lib/util/nearest"
)

// synonyms groups the verbs that users try in place of each other.
var synonyms = [][]string{
	{"put", "write", "update", "set-config", "set", "edit", "apply"},
	{"create", "register", "put", "write", "save", "add", "new", "set"},
	{"get", "read", "get-config", "inspect", "show", "cat", "describe", "info"},
	{"list", "list-peers", "ls", "peers"},
	{"delete", "deregister", "remove-peer", "rm", "del", "remove", "unregister"},
}

// guesses maps commands that users expect to the command that does the job.
var guesses = map[string]string{
	"kv list": "kv get -keys", "kv keys": "kv get -keys", "services list": "catalog services", "catalog list": "catalog services",
	"nodes": "catalog nodes", "node": "catalog nodes", "datacenters": "catalog datacenters", "logs": "monitor", "log": "monitor",
	"start": "agent", "run": "agent", "server": "agent -server", "stop": "leave", "backup": "snapshot save", "restore": "snapshot restore",
	"token": "acl token", "policy": "acl policy", "raft": "operator raft", "register": "services register", "deregister": "services deregister",
}

// suggest returns the likely meaning of an unknown word in a group, or "". The top level is the group "". Meaning takes precedence
// over spelling: "set" is closer to "get" than to "put".
func (t Table) suggest(group, word string) string {
	known := t.subcommands(group)
	if group == "" {
		known = slices.Sorted(maps.Keys(t))
	}
	verbs := []string{word}
	for _, same := range synonyms {
		if group != "" && slices.Contains(same, word) {
			verbs = append(verbs, same...)
		}
	}
	for _, verb := range verbs {
		if command, ok := guesses[strings.TrimSpace(group+" "+verb)]; ok {
			return "consul " + command
		}
		if slices.Contains(known, verb) {
			return verb
		}
	}
	return nearest.Word(word, known)
}

// withHelpFlag turns "help kv" and "kv help" into "-h kv".
func (t Table) withHelpFlag(args []string) []string {
	i := slices.Index(args, "help")
	if i < 0 || i > 0 && len(t.subcommands(strings.Join(args[:i], " "))) == 0 {
		return args
	}
	return slices.Concat([]string{"-h"}, args[:i], args[i+1:]) // at the end, -h could be an operand, and the command would run
}
