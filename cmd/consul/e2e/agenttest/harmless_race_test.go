package agenttest

import "testing"

func TestHarmlessRace(t *testing.T) {
	const (
		line     = "==================\n"
		read     = "WARNING: DATA RACE\nRead at 0x1 by goroutine 2:\n  github.com/hashicorp/raft.updateLastAppended()\n      replication.go:660 +0xc9\n\n"
		harmless = read + "Previous write at 0x1 by goroutine 1:\n  github.com/hashicorp/raft.(*Raft).startStopReplication()\n      raft.go:625 +0x4c4\n"
		other    = read + "Previous write at 0x1 by goroutine 1:\n  main.main()\n\nGoroutine 1 created at:\n  github.com/hashicorp/raft.(*Raft).startStopReplication()\n"
		reversed = "WARNING: DATA RACE\nWrite at 0x1 by goroutine 2:\n  github.com/hashicorp/memberlist.(*Memberlist).aliveNode()\n\n" +
			"Previous read at 0x1 by goroutine 1:\n  github.com/hashicorp/memberlist.(*Memberlist).rawSendMsgPacket()\n"
	)
	for output, want := range map[string]bool{
		"started\n" + line + harmless + line + "stopped\n":                false,
		"started\n" + line + other + line + "stopped\n":                   true,
		line + reversed + line:                                            false,
		line + harmless + line + "running\n" + line + other + line:        true,
		line + harmless + line + "panic: boom\n" + line + harmless + line: true,
	} {
		if got := crashPattern.MatchString(withoutHarmlessRace(output)); got != want {
			t.Errorf("a crash was found: %t, want %t, in\n%s", got, want, output)
		}
	}
}
