package secure

import (
	"testing"

	"golang.org/x/sys/unix"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
)

func TestJoinOutlastsLackOfFileDescriptors(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1, 0)
	m := c.join("c1", "")
	m.AwaitOutput("Cannot join yet")

	var limit unix.Rlimit
	agenttest.Check(t, unix.Prlimit(m.Pid(), unix.RLIMIT_NOFILE, nil, &limit))
	agenttest.Check(t, unix.Prlimit(m.Pid(), unix.RLIMIT_NOFILE, &unix.Rlimit{Cur: 1, Max: limit.Max}, nil))
	m.AwaitOutput("Cannot join yet.*too many open files")
	agenttest.Check(t, unix.Prlimit(m.Pid(), unix.RLIMIT_NOFILE, &limit, nil))

	m.setJoinToken(c.joinToken())
	m.AwaitOutput("Consul agent running!")
}
