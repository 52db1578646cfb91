package histories

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"regexp"
	"strings"

	"github.com/actor-consul/consul/cmd/consul/e2e/histories/model"
	"github.com/actor-consul/consul/cmd/consul/e2e/histories/story"
)

var (
	previewRestore   = citeCommand("backup", "Restore", "-dry-run")
	restoreRunning   = citeCommand("backup", "Restore", "restore backup.snap")
	startRehearsal   = cite("backup", "Rehearse a restore", "consul agent")
	restoreRehearsal = citeCommand("backup", "Rehearse a restore", "restore")
	prepareRehearsal = cite("backup", "Rehearse a restore", "mkdir")
	readRehearsal    = citeCommand("backup", "Rehearse a restore", "kv get")

	listedKey = regexp.MustCompile(`(?m)^(\S+):`)
)

// rehearseAndRestore restores a backup on a separate server, and then in the cluster. An aged cluster has changed since the backup.
func (o *operator) rehearseAndRestore() {
	via, saved := o.shuffledServers()[0], o.writer.acknowledged()
	o.tooEarly(via, restoreRunning)
	o.do(via, saveBackup)
	o.await(func() error { return via.process.operate(http.MethodPut, "kv/newer", "") })
	if o.Aged {
		o.growClients("c2")
	}
	if o.Aged && o.story.Shape.Secure {
		o.do(via, rotateKeys)
	}
	o.withWayBack(func() {}, func() { o.rehearseRestore(saved) }, func() {
		preview := o.try(via, previewRestore)
		if !strings.Contains(preview.output, "KVS") || preview.status != 0 {
			o.must(works, fmt.Errorf("the preview lists no key: %s", preview.output))
		}
	})
	o.settle() // neither has changed the cluster

	o.dropApplications(true)
	o.record(story.Restore, via)
	o.do(via, restoreRunning)
	o.keepOnly(saved)
	o.await(func() error {
		err := via.process.operate(http.MethodGet, "kv/newer?consistent", "")
		if !isNotFound(err) {
			return errors.Join(errors.New("a key that is newer than the backup remains"), err)
		}
		return nil
	})
	if o.story.Shape.Secure {
		o.checkDeleted()
	}
}

func (o *operator) rehearseRestore(saved model.Keys) {
	m, start := o.newServer(), startRehearsal.commands(o.t)[0]
	o.do(m, prepareRehearsal)
	var listed string
	o.onOutput = func(line string) {
		if !strings.Contains(line, "Consul agent running!") {
			return
		}
		o.onOutput = nil
		o.expect(o.shell(m, "until curl -s 127.0.0.1:18500/v1/status/leader | grep 18300; do sleep 1; done"), 0)
		o.do(m, restoreRehearsal)
		listed = o.try(m, readRehearsal).output
		o.expect(o.shell(m, "consul leave -http-addr=127.0.0.1:18500 -token-file=rehearsal/token"), 0)
	}
	o.expect(o.shell(m, start), 0)
	o.expect(o.shell(m, "rm -r rehearsal"), 0)
	missing := saved.Missing(captures(listedKey, listed))
	if len(missing) > 0 {
		o.must(keepsWrites, fmt.Errorf("the rehearsal lacks %v", missing))
	}
}

// cutOverOwnCluster replaces this project's servers, on new machines or, with SameAddress, on the same ones.
func (o *operator) cutOverOwnCluster() {
	old := o.servers()
	rehearsal := o.try(o.machines["c1"], rehearse, "10.0.0.1", o.ip(old[0].name), "-token-file=management.token", "")
	o.expect(rehearsal, 0, 4) // the servers' applications have sessions
	next := old
	if !o.SameAddress {
		next = o.separateServers()
	}
	o.withWayBack(func() {
		for _, m := range next {
			_, err := os.Stat(m.dir + "/restore.hcl")
			if err == nil { // it was started
				o.do(m, discardNew)
			}
		}
		o.onEach(old, resumeOld)
		if !o.SameAddress {
			o.separateAgain(next)
		}
	}, o.stepsBeforeRestore(old, next)...)
	o.tooEarly(next[0], activateFinal)
	o.do(next[0], restoreFinal)
	o.do(next[0], activateFinal)
	if !o.SameAddress {
		o.switchTo(next, old)
		o.forEach(old, o.machines["c1"], pruneOld)
	}
}

// separateAgain makes the client agent and the stopped new servers forget each other.
func (o *operator) separateAgain(next []*machine) {
	o.settle()
	members := o.shell(o.machines["c1"], "consul members")
	o.expect(members, 0)
	for _, m := range next {
		if strings.Contains(members.output, o.ip(m.name)+":") {
			o.do(o.machines["c1"], pruneNew, "NAME", string(m.name))
		}
	}
	o.onEach(next, forgetClients)
}
