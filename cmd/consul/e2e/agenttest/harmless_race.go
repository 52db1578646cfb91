package agenttest

import (
	"regexp"
	"slices"
	"strings"
)

// race is a data race between two functions.
type race struct{ reader, writer string }

// harmlessRaces lists known races in libraries.
var harmlessRaces = []race{
	// raft 1.8.0: while a server gets a new address, the leader reads its ID, which stays the same.
	{"github.com/hashicorp/raft.updateLastAppended", "github.com/hashicorp/raft.(*Raft).startStopReplication"},
	// memberlist 0.7.0 (hashicorp/memberlist#113): if a node's name is its IP address, a sender reads the byte with its protocol version
	// without the lock. It only decides whether the packet gets a checksum.
	{"github.com/hashicorp/memberlist.(*Memberlist).rawSendMsgPacket", "github.com/hashicorp/memberlist.(*Memberlist).aliveNode"},
}

var (
	raceReader = regexp.MustCompile(`(?m)^(?:Read|Previous read) at .*\n\s+(\S+)\(\)$`)
	raceWriter = regexp.MustCompile(`(?m)^(?:Write|Previous write) at .*\n\s+(\S+)\(\)$`)
)

func isHarmlessRace(report string) bool {
	reader, writer := raceReader.FindStringSubmatch(report), raceWriter.FindStringSubmatch(report)
	return reader != nil && writer != nil && slices.Contains(harmlessRaces, race{reader[1], writer[1]})
}

// withoutHarmlessRace removes the reports of these races from the output of an agent.
func withoutHarmlessRace(output string) string {
	const line = "==================\n"
	reports := slices.DeleteFunc(strings.Split(output, line), isHarmlessRace)
	return strings.Join(reports, line)
}
