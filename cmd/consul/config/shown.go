package config

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/actor-consul/consul/messages/keyname"
)

// Unused is a group of keys that a running agent of Consul uses, and that have no effect here.
type Unused struct {
	Keys []string
	Why  string
}

// shownAs has the name of a key in the answer of /v1/agent/self, where it is another one than that of the key.
var shownAs = map[string]string{
	"performance.leave_drain_time":          "LeaveDrainTime",
	"raft_logstore.backend":                 "RaftLogStoreConfig.Backend",
	"raft_logstore.boltdb.no_freelist_sync": "RaftLogStoreConfig.BoltDB.NoFreelistSync",
	"segment":                               "SegmentName",
	"xds.update_max_per_second":             "XDSUpdateRateLimit",
}

// unasked has the values that agents of Consul have without having been asked for them. An agent on which
// nobody has set a key would otherwise be reported for what its cluster may not use at all.
var unasked = map[string]string{
	"raft_logstore.backend": "boltdb",
}

// UnusedBy returns which keys an agent of Consul uses that have no effect here. shown is its DebugConfig, from
// /v1/agent/self. Secrets are hidden there, so keys that are secret are never returned.
func UnusedBy(shown map[string]any) (all []Unused) {
	values := map[string]any{}
	flatten("", shown, values)
	for i := range table {
		k := &table[i]
		if k.Is(Ignored) || k.Is(Supported) || !used(k, values[nameShown(k.Path)]) {
			continue
		}
		why := "only available in Consul Enterprise"
		if r := reasonFor(k.Path); r != nil {
			why = r.why
		}
		at := slices.IndexFunc(all, func(u Unused) bool { return u.Why == why })
		if at < 0 {
			at, all = len(all), append(all, Unused{Why: why})
		}
		all[at].Keys = append(all[at].Keys, k.Path)
	}
	return all
}

// flatten adds the values of an object below their full names, and those of objects in it.
func flatten(path string, object, into map[string]any) {
	for name, value := range object {
		name = plainName(path + name)
		into[name] = value
		if inner, ok := value.(map[string]any); ok {
			flatten(name, inner, into)
		}
	}
}

// plainName is what the name of a key and its name in DebugConfig have in common.
func plainName(name string) string {
	return keyname.Fold(strings.ReplaceAll(name, ".", ""))
}

func nameShown(path string) string {
	if name, ok := shownAs[path]; ok {
		return plainName(name)
	}
	return plainName(path)
}

// used reports whether a value asks for something that this agent does not do.
func used(k *Key, shown any) bool {
	text := textShown(shown)
	switch {
	case isEmpty(shown), shown == "", text == "hidden":
		return false
	case text == "": // a list or an object
		return true
	case text == unasked[k.Path]:
		return false
	case text == fmt.Sprint(done[k.Path]): // this agent behaves that way, and reports that value itself
		return false
	}
	parse := k.Kind.info().text
	if parse == nil {
		return text != "false"
	}
	value, err := parse(text)
	return err == nil && setting{key: k, value: value}.missed()
}

// textShown returns a plain value as text, and "" for lists and objects.
func textShown(value any) string {
	switch v := value.(type) {
	case string:
		return v
	case bool:
		return strconv.FormatBool(v)
	case float64:
		if v == math.MaxFloat64 {
			return "inf"
		}
		return strconv.FormatFloat(v, 'f', -1, 64)
	}
	return ""
}
