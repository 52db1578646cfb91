package status

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/messages/statusrpc"
)

const (
	// tagName is the gossip tag of an agent that cannot report. Its value lists CAUSE@SINCE, with a Unix time in base 36.
	tagName = condition.Tag
	// maxTag limits the tag. The gossip actor shortens it further if the other tags leave less space.
	maxTag = 120
)

// encodeTag returns as many of the agent's own causes as fit, the worst first. It omits symptoms and all parameters.
func encodeTag(own []statusrpc.Condition) (tag string) {
	own = slices.DeleteFunc(slices.Clone(own), func(c statusrpc.Condition) bool { return c.Peer != "" })
	var skip []statusrpc.Cause
	for _, c := range own {
		skip = append(skip, condition.Lookup(c.Cause).Explains...)
	}
	for _, c := range own {
		item := " " + string(c.Cause) + "@" + strconv.FormatInt(c.Since.Unix(), 36)
		if !slices.Contains(skip, c.Cause) && len(tag)+len(item) <= maxTag {
			tag, skip = tag+item, append(skip, c.Cause)
		}
	}
	return strings.TrimSpace(tag)
}

func decodeTag(tag string) (all []statusrpc.Condition) {
	for item := range strings.FieldsSeq(tag[:min(len(tag), maxTag)]) {
		cause, since, _ := strings.Cut(item, "@")
		if seconds, err := strconv.ParseInt(since, 36, 40); err == nil {
			all = append(all, condition.Sanitize(statusrpc.Condition{Cause: statusrpc.Cause(cause), Since: time.Unix(seconds, 0)}))
		}
	}
	return all
}
