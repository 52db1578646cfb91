package config

import (
	"maps"
	"math"
	"slices"
	"strings"
	"time"
)

// lenientValues replaces the negative and empty values of [Lenient] keys with values that the rest of the agent understands:
//
//   - An empty string selects the default, and empty strings in a list are dropped.
//   - A negative number selects the default of a [Positive] key. For most other keys it means the same as 0.
func (r *resolver) lenientValues(all settings) {
	for i := range table {
		k := &table[i]
		s, ok := all[k.Path]
		if !ok || !k.Is(Lenient) {
			continue
		}
		switch v := s.value.(type) {
		case string:
			if v == "" {
				s = setting{key: k, value: defaults()[k.Path].value}
			}
		case []string:
			if slices.Contains(v, "") {
				s.value = slices.DeleteFunc(slices.Clone(v), func(item string) bool { return item == "" })
				r.warn(k.Path, "%s has an empty entry, which is skipped", k.Path)
			}
		case int:
			s.value = r.negativeCount(k, v)
		case time.Duration:
			s.value = r.negativeDuration(k, v)
		case map[string]time.Duration:
			v = maps.Clone(v)
			for name, d := range v {
				v[name] = max(d, 0)
			}
			s.value = v
		}
		if all[k.Path] = s; s.value == nil {
			delete(all, k.Path)
		}
	}
}

func (r *resolver) negativeCount(k *Key, n int) int {
	switch {
	case n >= 0:
		return n
	case k.Path == "raft_snapshot_threshold" || k.Path == "raft_trailing_logs": // Consul reads these as unsigned numbers
		r.warnRisk(k.Path, "%s is negative, which means no limit: the Raft log grows until the disk is full", k.Path)
		return math.MaxInt
	case k.Is(Positive):
		r.warn(k.Path, "%s is negative, which means the default: %s", k.Path, k.Default)
		return defaultOf[int](k.Path)
	}
	return 0
}

func (r *resolver) negativeDuration(k *Key, d time.Duration) time.Duration {
	switch {
	case d >= 0 || strings.HasSuffix(k.Path, "_leeway"): // a negative leeway disables it, while 0 selects the default
		return d
	case k.Is(Positive):
		r.warn(k.Path, "%s is negative, which means the default: %s", k.Path, k.Default)
		return defaultOf[time.Duration](k.Path)
	}
	r.warn(k.Path, "%s is negative, which means the same as 0s", k.Path)
	return 0
}
