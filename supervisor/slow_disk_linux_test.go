package supervisor

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/network"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/realtime"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/tier"
	"github.com/actor-consul/consul/messages"
)

const (
	// slowDiskVariable is set in the test process whose renames each take renameDelay.
	slowDiskVariable = "CONSUL_TEST_SLOW_DISK"
	renameDelay      = 700 * time.Millisecond
)

// writeRequests lists a request for each actor that writes a file on request. The credentials actor writes when it starts.
var writeRequests = map[string]struct{ method, path, body string }{
	"local":  {http.MethodPut, "/v1/agent/service/register", `{"Name": "web"}`},
	"tokens": {http.MethodPut, "/v1/agent/token/dns", `{"Token": "` + matrixManager + `"}`},
	lanName:  {http.MethodPost, "/v1/operator/keyring", `{"Key": "` + gossipKey(2) + `"}`},
	"raft":   {http.MethodGet, "/v1/snapshot", ""},
}

func gossipKey(b byte) string { return base64.StdEncoding.EncodeToString(bytes.Repeat([]byte{b}, 32)) }

// TestNothingIsWrittenAfterDone makes each actor fail during a slow write, and stops the agent.
func TestNothingIsWrittenAfterDone(t *testing.T) {
	tier.Long(t)
	if os.Getenv(slowDiskVariable) == "" {
		rerunOnSlowDisk(t)
	} else {
		for _, c := range newFullBuilder(t).tree() {
			t.Run(c.name, func(t *testing.T) { stopDuringWrite(t, c) })
		}
	}
}

// rerunOnSlowDisk runs the test in a new process, because a process cannot remove the filter that delays its system calls.
func rerunOnSlowDisk(t *testing.T) {
	n, err := network.New(t, 1)
	agenttest.Require(t, err)
	machine, err := n.Hosts[0].Intercept(t, unix.SYS_RENAMEAT, unix.SYS_RENAMEAT2)
	agenttest.Require(t, err)
	end := machine.Delay(func(uint32) time.Duration { return renameDelay })
	var output bytes.Buffer
	cmd := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$", "-test.parallel=12")
	cmd.Env, cmd.Stdout, cmd.Stderr = append(os.Environ(), slowDiskVariable+"=1"), &output, &output
	agenttest.Check(t, machine.Start(cmd))
	err = cmd.Wait()
	delayed := end()
	if err != nil || delayed == 0 {
		t.Errorf("with %d slow renames: %v\n%s", delayed, err, &output)
	}
}

func stopDuringWrite(t *testing.T, c child) {
	t.Parallel()
	s, _ := newSiteWith(t, c.name)
	request, writes := writeRequests[c.name]
	if writes {
		s.cfg.ACL = messages.ACLConfig{Enabled: true, DefaultPolicy: "allow", PersistTokens: true, InitialManagement: matrixManager}
		s.cfg.Encrypt.EncryptKey = gossipKey(1)
		// Serf cannot cancel a key query, which lasts 16 gossip intervals. The WAN pool's default would outlast the leak check.
		s.cfg.WAN.Gossip.GossipInterval = 200 * time.Millisecond
	}
	s.start()
	var requests sync.WaitGroup
	defer requests.Wait()
	if writes {
		s.await("the management token, and the end of the first writes", func() bool {
			status, _ := s.ask(t, http.MethodGet, "/v1/acl/token/self", "", matrixManager)
			return status == http.StatusOK && !strings.Contains(s.files(), ".tmp")
		})
		l := newLoad(s.at("http"))
		defer l.client.CloseIdleConnections()
		requests.Go(func() { _, _, _ = l.do(request.method, request.path+"?token="+matrixManager, request.body) }) // the stop may cut it off
		s.await("the write to begin", func() bool { return strings.Contains(s.files(), ".tmp") })
	}
	if c.policy != noRestart {
		s.tell(c.name, &crash{"chaos"})
		s.await("the failure", func() bool { return s.actors()[c.name].Restarts > 0 })
	}
	s.stop()

	atDone := s.files()
	realtime.Sleep(2 * renameDelay) // nothing may happen
	if later := s.files(); later != atDone || strings.Contains(atDone, ".tmp") {
		t.Errorf("the files at Done:\n%s\nand later:\n%s", atDone, later)
	}
}

// files lists the data directory, with sizes and modification times.
func (s *site) files() string {
	var list strings.Builder
	_ = filepath.Walk(s.cfg.DataDir, func(path string, info fs.FileInfo, err error) error {
		if err == nil { // otherwise the file was just renamed
			fmt.Fprintln(&list, strings.TrimPrefix(path, s.cfg.DataDir), info.Size(), info.ModTime())
		}
		return nil
	})
	return list.String()
}
