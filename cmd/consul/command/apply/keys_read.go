package apply

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/cmd/consul/command/kv"
)

// keyList is one request for the keys with a prefix.
type keyList struct {
	prefix   string
	whole    bool // the command needs every key in it
	pairs    api.KVPairs
	filtered bool
}

// lists returns the requests that cover the source's keys, and the prefixes that are pruned or exported.
func (s *keySection) lists(sc *scope) (lists []*keyList) {
	roots := s.managed
	if sc.exports {
		roots = map[string]bool{"": true}
	}
	for _, root := range slices.Sorted(maps.Keys(roots)) {
		if sc.needsAll(keysDir + root) {
			lists = append(lists, &keyList{prefix: root, whole: true})
		}
	}
	for _, only := range sc.only {
		key, isKey := strings.CutPrefix(only, keysDir)
		root := firstLevel(key)
		if sc.exports {
			root = ""
		}
		if !isKey || !roots[root] || sc.needsAll(keysDir+root) || !sc.needsAll(only) {
			continue
		}
		lists = append(lists, &keyList{prefix: strings.TrimSuffix(key, "/") + "/", whole: true})
		if !strings.HasSuffix(key, "/") {
			lists = append(lists, &keyList{prefix: key})
		}
	}
	common := map[string]string{} // the longest prefix of the source's keys, for each first-level prefix or key
	for _, o := range s.source.byPath {
		key, group := o.value.Key, firstLevel(o.value.Key)
		if group == "" || !sc.needsAll(keysDir+group) {
			group = cmp.Or(group, key)
			common[group] = shorten(cmp.Or(common[group], key), func(prefix string) bool { return strings.HasPrefix(key, prefix) })
		}
	}
	for _, prefix := range common {
		lists = append(lists, &keyList{prefix: prefix})
	}
	return lists
}

// shorten removes a prefix's last segments until it fits, or is empty.
func shorten(prefix string, fits func(string) bool) string {
	for prefix != "" && !fits(prefix) {
		prefix = prefix[:strings.LastIndex(prefix[:len(prefix)-1], "/")+1]
	}
	return prefix
}

func (l *keyList) read(ctx context.Context, c *cluster) error {
	pairs, meta, err := c.KV().List(shorten(l.prefix, kv.FitsInURL), c.query(ctx, ""))
	if err == nil {
		l.pairs, l.filtered = pairs, meta.ResultsFilteredByACLs
	}
	return err
}

// maxLists is the number of requests above which reading all keys is likely to be faster.
const maxLists = 256

func (s *keySection) read(ctx context.Context, c *cluster, sc *scope) error {
	lists, all := s.lists(sc), new(keyList)
	if len(lists) > maxLists && all.read(ctx, c) == nil && !all.filtered {
		lists = []*keyList{all}
	} else if err := each(ctx, c.progress, "Reading keys", lists, func(ctx context.Context, _ int, l *keyList) error { return l.read(ctx, c) }); err != nil {
		return err
	}
	filtered := false
	for _, l := range lists {
		if filtered = filtered || l.filtered; l.filtered && l.whole {
			return errHidden(keysDir + l.prefix)
		}
		for _, pair := range l.pairs {
			s.cluster.put(newKey(pair))
		}
	}
	if filtered {
		if err := requireEach(ctx, c, s.missing(), func(pair *api.KVPair) acl.Right { return acl.KeyRead(pair.Key) }); err != nil {
			return err
		}
	}
	return s.checkNames(ctx, c, sc)
}

// checkNames returns an error if the agent's JSON has replaced invalid bytes in a key that the command would export or delete.
func (s *keySection) checkNames(ctx context.Context, c *cluster, sc *scope) error {
	for _, o := range s.cluster.byPath {
		if (sc.exports || s.managed[firstLevel(o.value.Key)]) && sc.needsAll(o.path) && kv.IsGarbled(c.Client, o.value, c.query(ctx, "")) {
			return fmt.Errorf("the key %+q is not valid UTF-8, so JSON cannot hold it; delete it, or select other keys with -only", o.value.Key)
		}
	}
	return nil
}
