package servicehealth

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/actor-consul/consul/messages/wire"
)

// minKey is the key in the Meta of service-defaults that declares how many instances must pass. Config entries are replicated, so it
// applies in every datacenter. With a dot and a datacenter's name appended, it applies only there, and takes precedence.
const minKey = "min-instances"

func isMinKey(key string) bool { return key == minKey || strings.HasPrefix(key, minKey+".") }

// DeclaresMinimum reports whether the Meta of a service-defaults entry has a minimum for any datacenter, valid or not.
func DeclaresMinimum(meta map[string]string) bool {
	for key := range meta {
		if isMinKey(key) {
			return true
		}
	}
	return false
}

// Minimum returns the number of instances that must pass in a datacenter. Stored entries may have an invalid value, which yields 0.
func Minimum(meta map[string]string, datacenter string) (int, error) {
	for _, key := range []string{minKey + "." + datacenter, minKey} {
		if value, ok := meta[key]; ok {
			return parseMinimum(key, value)
		}
	}
	return 0, nil
}

// CheckMinimums returns the validation errors of the minimums for all datacenters.
func CheckMinimums(meta map[string]string) (found []string) {
	for _, key := range slices.Sorted(maps.Keys(meta)) {
		if _, err := parseMinimum(key, meta[key]); err != nil && isMinKey(key) {
			found = append(found, err.Error())
		}
	}
	return found
}

func parseMinimum(key, value string) (int, error) {
	if key == minKey+"." || key != strings.ToLower(key) {
		return 0, fmt.Errorf("Meta key %q must end in a datacenter's name in lower case", key)
	}
	n, err := strconv.ParseUint(value, 10, 31)
	if err != nil {
		return 0, fmt.Errorf(`Meta value %q for key %q must be a number of instances, such as "2", or "0" for no minimum`, value, key)
	}
	return int(n), nil
}

// TooFew reports whether a service falls short of its minimum. Maintenance is deliberate, so such instances count, unless the others
// have all failed.
func (s Counts) TooFew() bool {
	return s.Passing+s.Maintenance < s.MinInstances || s.MinInstances > 0 && s.down()
}

// Shortfall describes why TooFew is true.
func (s Counts) Shortfall() string {
	if s.All() == 0 {
		return fmt.Sprintf("no instance is registered, but %s is %d", minKey, s.MinInstances)
	}
	return fmt.Sprintf("%d of %d passing, but %s is %d", s.Passing, s.All(), minKey, s.MinInstances)
}

// Count counts a service's instances with the checks of their proxies. It adds those checks to the elements of instances.
func Count(instances, proxies wire.CheckServiceNodes) (s Counts) {
	AddProxyChecks(pointersTo(instances), pointersTo(proxies))
	for _, n := range instances {
		s.Add(StateOf(n.Checks))
	}
	return s
}
