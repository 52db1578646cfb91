package ui

import (
	"fmt"
	"slices"
	"strings"

	"github.com/actor-consul/consul/messages/wire"
)

// Limits for searching instances. Each word costs one API request.
const (
	maxInstanceWords = 4
	maxWordTags      = 20
)

// instanceWords maps each service name and node name to the search words that match at least one of its instances.
type instanceWords struct{ services, nodes map[string][]string }

// instancesWith queries the API for instances that match the search by metadata, such as version=2.3.1, or by one of these tags. The
// service summaries lack that detail.
func (r *pageRequest) instancesWith(tags []string) instanceWords {
	found := instanceWords{map[string][]string{}, map[string][]string{}}
	words := strings.Fields(r.Param("filter"))
	for _, word := range words[:min(maxInstanceWords, len(words))] {
		var having []wire.BriefService
		if filter := instanceFilter(word, tags); filter == "" || r.glance(&having, summariesPath, "filter", filter) != nil {
			continue // the word is searched in the names only
		}
		for _, s := range having {
			if s.InstanceCount > 0 && s.PeerName == "" {
				found.services[s.Name] = append(found.services[s.Name], word)
			}
			for _, node := range s.Nodes {
				found.nodes[node] = append(found.nodes[node], word)
			}
		}
	}
	return found
}

// instanceFilter returns the filter for the instances that have a word in their metadata or in one of these tags. It is empty if
// no instance can have the word.
func instanceFilter(word string, tags []string) string {
	words := search{strings.ToLower(word)}
	var either []string
	for _, tag := range tags {
		if term := fmt.Sprintf("%q in Service.Tags", tag); len(either) < maxWordTags && words.matches(tag) && !slices.Contains(either, term) {
			either = append(either, term)
		}
	}
	if key, value, _ := strings.Cut(word, "="); key != "" && key != word {
		for _, meta := range []string{"Service.Meta", "Node.Meta"} {
			either = append(either, fmt.Sprintf("%[1]q in %[2]s and %[2]s[%[1]q] contains %[3]q", key, meta, value))
		}
	}
	return strings.Join(either, " or ")
}
