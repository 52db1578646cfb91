package logformat

import (
	"errors"
	"regexp"
	"strings"
	"sync"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/logfield"
)

// gossipLines lists the lines of Serf and memberlist that name a member, with the status that they report. These libraries log only
// text. The first match applies.
var gossipLines = []struct{ pattern, status string }{
	{`EventMemberJoin: NODE ADDRESS`, "alive"},
	{`EventMemberLeave(?: \(forced\))?: NODE ADDRESS`, "left"},
	{`EventMemberFailed: NODE ADDRESS`, "failed"},
	{`EventMemberReap \(forced\): NODE ADDRESS`, "reaped"},
	{`EventMemberReap: NODE`, "reaped"},
	{`Suspect NODE has failed, no acks received`, "suspect"},
	{`Marking NODE as failed, suspect timeout reached .*`, "failed"},
	{`(?:EventMemberUpdate|messageJoinType|messageLeaveType): NODE`, ""},
	{`(?:attempting reconnect to|Initiating push/pull sync with:) NODE ADDRESS`, ""},
	{`(?:Attempting re-join|Re-joined) to previously known node: NODE: ADDRESS`, ""},
	{`Failed UDP ping: NODE \(timeout reached\)`, ""},
	{`Push/Pull with NODE failed: ERROR`, ""},
	{`Was able to connect to NODE over TCP .*`, ""},
	{`Refuting a \w+ message \(from: NODE\)`, ""},
	{`Updating address for left or failed node NODE from \S+ to ADDRESS`, ""},
	{`Conflicting address for NODE\. Mine: \S+ Theirs: ADDRESS .*`, ""},
	{`Rejected node NODE \(ADDRESS\): ERROR`, ""},
	{`Got ping for unexpected node '?NODE'? from=ADDRESS`, ""},
	{`ignoring alive message for 'NODE': ERROR`, ""},
	{`Refuting an alive message for 'NODE' \(ADDRESS\).*`, ""},
	{`(?:Name conflict|Got conflict resolution query) for 'NODE'(?: .*)?`, ""},
	{`[Ff]ailed to (?:join|resolve|send gossip to|send UDP compound ping and suspect message to) ADDRESS: ERROR`, ""},
	{`messageUserEventType: consul:event:(?P<event>.*)`, ""},
	{`.* from=pipe`, ""}, // this agent reads its own state
	{`.* from=ADDRESS(?: \(and .*)?`, ""},
	{`(?:Failed|failed|Error) [^:]*: ERROR`, ""},
}

var gossipPatterns = sync.OnceValue(func() (compiled []*regexp.Regexp) {
	groups := strings.NewReplacer("NODE", `(?P<node>.*?)`, "ADDRESS", `(?P<address>\S+)`, "ERROR", `(?P<error>.*)`)
	for _, line := range gossipLines {
		compiled = append(compiled, regexp.MustCompile(`(?s)^`+groups.Replace(line.pattern)+`$`))
	}
	return compiled
})

// gossipFields returns the fields for a line of Serf or memberlist.
func gossipFields(text string) (fields []zap.Field) {
	for i, pattern := range gossipPatterns() {
		values := pattern.FindStringSubmatch(text)
		if values == nil {
			continue
		}
		for group, name := range pattern.SubexpNames() {
			switch name {
			case "node":
				fields = append(fields, logfield.Node(values[group]))
			case "address":
				fields = append(fields, logfield.Address(values[group]))
			case "event":
				fields = append(fields, logfield.Event(values[group]))
			case "error":
				fields = append(fields, logfield.Error(errors.New(values[group])))
			}
		}
		return append(fields, logfield.Status(gossipLines[i].status))
	}
	return nil
}
