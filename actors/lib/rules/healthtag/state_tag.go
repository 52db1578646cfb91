// Package healthtag defines the gossip tag in which an agent reports health that it cannot write to the catalog, and the checks that
// the leader derives from it. A report can only make the agent's own instances less healthy. See docs/design/stale-health.md.
package healthtag

import (
	"crypto/sha256"
	"encoding/base64"
	"maps"
	"slices"
	"strings"

	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

const (
	// Name is the tag's name. The tag is absent while the catalog is up to date.
	Name = "health"
	// Starting is the tag's value from a restart until the agent has confirmed its results.
	Starting = "starting"
	// AllCritical reports the node and all its instances as critical.
	AllCritical = ",,*"

	// MaxClient is the tag's share of the 512 bytes that Serf allows for all tags.
	MaxClient = 163
	// MaxServer is smaller, because servers have more tags.
	MaxServer = 63

	// CheckID is the ID of the leader's check for a whole node, and the prefix of the IDs for instances.
	CheckID = "_agent_report"

	keySize = 4
)

// A report has the form "PASSING,WARNING,CRITICAL". Each part is a run of keys, or "*" for all unlisted instances.
var statuses = []string{wire.HealthPassing, wire.HealthWarning, wire.HealthCritical}

// Worse reports whether status a is worse than b. An empty status counts as passing, and an unknown one as critical.
func Worse(a, b string) bool { return rank(a) > rank(b) }

func rank(status string) int {
	switch status {
	case "", wire.HealthPassing:
		return 0
	case wire.HealthWarning:
		return 1
	default:
		return 2
	}
}

func digest(serviceID string) string {
	sum := sha256.Sum256([]byte(identity.Fold(serviceID)))
	return base64.RawURLEncoding.EncodeToString(sum[:])
}

// key abbreviates a service ID. The empty ID stands for the node, whose key is unique and sorts first.
func key(serviceID string) string {
	if serviceID == "" {
		return "+all"
	}
	return digest(serviceID)[:keySize]
}

// Encode returns a report of at most limit bytes. health maps the node ("") and every service ID of the agent to a status. With
// exhaustive, the report also declares all other instances critical, if it has the space. If the healthy and the unhealthy
// instances are both too many to list, some unhealthy ones are omitted.
func Encode(health map[string]string, exhaustive bool, limit int) string {
	ranks := map[string]int{}
	for id, status := range health {
		k := key(id)
		if other, collides := ranks[k]; !collides || rank(status) < other { // a chosen ID must not take down a neighbour
			ranks[k] = rank(status)
		}
	}
	var keys [3][]string
	for _, k := range slices.Sorted(maps.Keys(ranks)) {
		keys[ranks[k]] = append(keys[ranks[k]], k)
	}
	passing, warning, critical := strings.Join(keys[0], ""), strings.Join(keys[1], ""), strings.Join(keys[2], "")
	space := (limit - len("*,,")) / keySize * keySize
	if len(passing)+len(warning) <= space && (exhaustive || len(warning)+len(critical) > space) {
		return passing + "," + warning + ",*"
	}
	return unhealthy(warning, critical, limit)
}

// Omits reports whether the result of Encode shows an instance as healthier than it is, or is not exhaustive as requested.
func Omits(tag string, health map[string]string, exhaustive bool) bool {
	for id, status := range health {
		if rank(status) > 0 && Worse(status, Status(tag, id)) {
			return true
		}
	}
	return exhaustive && !strings.HasSuffix(tag, ",*")
}

// Shorten returns a report of at most limit bytes in which no instance is less healthy than in tag. It omits what does not fit.
func Shorten(tag string, limit int) string {
	parts := strings.Split(tag, ",")
	switch {
	case len(tag) <= limit:
		return tag
	case len(parts) != len(statuses):
		return ""
	case parts[2] != "*":
		return unhealthy(parts[1], parts[2], limit)
	case Status(tag, "") == wire.HealthCritical:
		return unhealthy(parts[1], key(""), limit)
	default: // without the complete list of healthy instances, "*" would include some of them
		return unhealthy(parts[1], "", limit)
	}
}

// unhealthy returns a report with as many of the keys as fit, preferring the critical ones.
func unhealthy(warning, critical string, limit int) string {
	space := (limit - len("*,,")) / keySize * keySize
	critical = critical[:min(len(critical), space)]
	warning = warning[:min(len(warning), space-len(critical))]
	if warning+critical == "" {
		return ""
	}
	return "*," + warning + "," + critical
}

// Status returns what a tag reports about an instance, or about the node if serviceID is empty. Anything but a report gives passing.
func Status(tag, serviceID string) string {
	parts, status := strings.Split(tag, ","), wire.HealthPassing
	if len(parts) != len(statuses) {
		return status
	}
	k := key(serviceID)
	for i, keys := range parts {
		if keys == "*" {
			status = statuses[i]
		}
		for ; len(keys) >= keySize; keys = keys[keySize:] {
			if keys[:keySize] == k {
				return statuses[i]
			}
		}
	}
	return status
}

// Check returns the leader's check for an instance, or for the node if serviceID is empty.
func Check(node, serviceID, status, output string) *wire.HealthCheck {
	id := CheckID
	if serviceID != "" {
		id += ":" + serviceID
	}
	if wire.CheckName("check ID", id) != nil {
		id = CheckID + "#" + digest(serviceID)
	}
	return &wire.HealthCheck{Node: node, CheckID: id, Name: "Agent Report", ServiceID: serviceID, Status: status, Output: output}
}

// IsCheck reports whether a check ID is reserved for the leader's checks.
func IsCheck(id string) bool {
	if !strings.HasPrefix(id, "_") {
		return false
	}
	rest, ok := strings.CutPrefix(identity.Fold(id), CheckID)
	return ok && (rest == "" || rest[0] == ':' || rest[0] == '#')
}
