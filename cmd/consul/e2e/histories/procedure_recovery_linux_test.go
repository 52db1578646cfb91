package histories

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/histories/model"
	"github.com/actor-consul/consul/cmd/consul/e2e/histories/story"
)

// loseQuorum destroys a majority. Of two survivors, the first is outdated. Every write that the last one has must survive.
func (o *operator) loseQuorum() (survivors, lost []*machine) {
	all := o.shuffledServers()
	survivors, lost = all[:len(all)/2], all[len(all)/2:]
	outdated, latest := survivors[0], survivors[len(survivors)-1]
	o.dropApplications(true)
	if outdated != latest {
		o.stopUnit(outdated)
	}
	o.writeSome()
	if o.Aged {
		o.compact(latest)
	}
	keys := o.writer.acknowledged()
	o.must(keepsWrites, eventually(agenttest.Patience, func() error { return hasKeys(latest.process, keys) }))
	o.lose(lost...)
	o.model.Recovering()
	o.must(reports, eventually(agenttest.Patience, func() error {
		if sameLeader(latest.process, latest.process) == nil {
			return errors.New("a minority still has a leader")
		}
		return nil
	}))
	o.keepOnly(keys)
	o.standIn(outdated, "systemctl start consul")
	return survivors, lost
}

// keepOnly excuses the loss of all other writes so far.
func (o *operator) keepOnly(keys model.Keys) {
	o.writer.withLedger(func(l *model.Ledger) {
		l.BeginRestore(keys)
		l.EndRestore()
	})
}

// abandonRecovery previews a recovery, and then finds that the missing servers still start. No write may be lost.
func (o *operator) abandonRecovery() {
	all := o.shuffledServers()
	down := all[len(all)/2:]
	o.dropApplications(true)
	for _, m := range down {
		o.stopUnit(m)
	}
	o.awaitFailed(all[0], down)
	o.try(all[0], previewRecover)
	for _, m := range down {
		o.startUnit(m)
	}
	o.settle()
}

// regrow replaces the lost servers after a recovery. Against the manual's warning, one of them may return with its data.
func (o *operator) regrow(via *machine, lost []*machine) {
	if o.Habit != careful && o.Habit != hurried && o.coin() {
		o.writeSome()
		o.record(story.Add, lost[0])
		o.record(story.Kill, lost[0])
		o.do(lost[0], addServer)
		lost = lost[1:]
	}
	if !o.story.Shape.Secure {
		via = o.machines["c1"]
	}
	o.replaceLost(via, lost, pruneLost)
}

func (o *operator) recoverByCommand() {
	if o.Habit == wavering {
		o.abandonRecovery()
	}
	o.tooEarly(o.shuffledServers()[0], confirmRecover)
	survivors, lost := o.loseQuorum()
	latest := survivors[len(survivors)-1]
	recovered := o.tooEarly(survivors[0], confirmRecover)
	if !recovered {
		o.awaitFailed(latest, lost)
		o.do(latest, previewRecover)
		o.do(latest, confirmRecover)
	}
	o.regrow(latest, lost)
}

func (o *operator) awaitFailed(via *machine, lost []*machine) {
	o.must(reports, eventually(agenttest.Patience, func() error {
		members, err := get[[]api.AgentMember](via.process, "agent/members")
		for _, member := range members {
			if member.Status == agenttest.Alive && slices.Contains(lost, o.machines[story.Name(member.Name)]) {
				return fmt.Errorf("%s lists %s as alive", via.name, member.Name)
			}
		}
		return err
	}))
}

func (o *operator) recoverByFile() {
	survivors, lost := o.loseQuorum()
	a, b := survivors[0], survivors[1]
	if o.coin() {
		a, b = b, a
	}
	turns := []*machine{a, b}
	if o.Habit == wavering {
		turns = []*machine{a, a, b}
	}
	for _, m := range turns {
		o.do(m, writePeers, "adf4238a-882b-9ddc-4a9d-5b6758e4159e", o.nodeID(a), "10.0.0.1", o.ip(a.name),
			"8b6dda82-3103-11e7-93ae-92361f002671", o.nodeID(b), "10.0.0.2", o.ip(b.name))
	}
	o.regrow(a, lost)
}

// loseAll saves a backup, and destroys all servers. An aged cluster first gets a client agent that is newer than the backup.
func (o *operator) loseAll(save passage) (lost, next []*machine) {
	lost, o.snapshot.keys = o.servers(), o.writer.acknowledged()
	o.do(lost[0], save)
	if o.Aged {
		o.growClients("c2")
	}
	o.dropApplications(true)
	o.lose(lost...)
	o.keepOnly(o.snapshot.keys)
	for _, m := range lost {
		next = append(next, o.successor(m))
	}
	return lost, next
}

func (o *operator) growClients(name story.Name) *machine {
	m := o.newMachine(name)
	o.model.Nodes = append(o.model.Nodes, &model.Node{Name: name, Disturbed: true})
	o.standIn(m, "systemctl start consul")
	o.must(forms, o.registerServices())
	o.require(o.checkAgreement)
	return m
}

// startAllWaiting starts servers that wait for a restore.
func (o *operator) startAllWaiting(servers []*machine) {
	for _, m := range servers {
		o.do(m, startWaiting)
	}
	for _, m := range servers {
		o.must(works, m.process.awaitReady(agenttest.Patience))
	}
	o.do(servers[0], awaitWaiting)
}

// restoreBackup runs a passage with a restore. As the manual warns, a repeated restore discards the writes since the first.
func (o *operator) restoreBackup(m *machine, p passage) {
	o.tooEarly(m, activateFinal)
	o.do(m, p)
	if o.Habit == repeats {
		o.keepOnly(o.snapshot.keys)
	}
}

// startForRestore is startAllWaiting, after a wavering operator's first attempt.
func (o *operator) startForRestore(servers []*machine) {
	if o.Habit == wavering {
		o.startAndDiscard(servers)
	}
	o.startAllWaiting(servers)
}

// startAndDiscard gives up after it has started some or all of the servers, and empties them.
func (o *operator) startAndDiscard(servers []*machine) {
	started := servers[:1+o.random.IntN(len(servers))]
	for _, m := range started {
		o.do(m, startWaiting)
		o.must(works, m.process.awaitReady(agenttest.Patience))
	}
	if len(started) == len(servers) {
		o.do(servers[0], awaitWaiting)
	}
	for _, m := range started {
		o.stopUnit(m)
		agenttest.Check(o.t, os.RemoveAll(m.dataDir()))
	}
}

func (o *operator) recoverOpen() {
	lost, next := o.loseAll(saveBackup)
	o.startForRestore(next)
	o.tooEarly(next[0], joinClient, "CLIENT", o.ip("c1"))
	o.restoreBackup(next[0], restoreOpen)
	if !o.SameAddress {
		o.do(next[0], joinClient, "CLIENT", o.ip("c1"))
	}
	if !o.SameName {
		o.forEach(lost, next[0], dismissLost)
	}
}

func (o *operator) recoverWithInitialSecrets() {
	o.rebuildFromBackup(saveBackup, func(m *machine) { o.restoreBackup(m, restoreInitial) })
}

// recoverFromEncrypted has no private key while it saves. Its failed restores must leave the servers waiting.
func (o *operator) recoverFromEncrypted() {
	o.do(o.machines["c1"], createBackupKey)
	offline := o.t.TempDir() + "/backup.key"
	agenttest.Check(o.t, os.Rename(o.dir+"/backup.key", offline))
	o.rebuildFromBackup(saveEncrypted, func(m *machine) {
		agenttest.Check(o.t, os.Rename(offline, o.dir+"/backup.key"))
		o.expect(o.shell(m, "age-keygen -o wrong.key && head -c -1 backup.snap.age >truncated"), 0)
		for _, mistake := range []struct{ printed, typed, want string }{
			{"-age-identity-file=backup.key", "", "is encrypted"},
			{"backup.key", "wrong.key", "no key in"},
			{"backup.snap.age", "truncated", "truncated or damaged"},
		} {
			res := o.try(m, restoreEncrypted, "-dry-run", "", mistake.printed, mistake.typed)
			o.expect(res, 1)
			if !strings.Contains(res.output, mistake.want) {
				o.must(explains, fmt.Errorf("got %q, want %q", res.output, mistake.want))
			}
		}
		o.do(m, awaitWaiting)
		o.restoreBackup(m, restoreEncrypted)
	})
}

// rebuildFromBackup loses all servers, and recovers with the initial secrets.
func (o *operator) rebuildFromBackup(save passage, restore func(*machine)) {
	token := o.token
	if o.Aged {
		o.must(forms, createJoinToken(o.contact(), "{}", o.tokenFile(false)))
	}
	joinTokens := o.joinTokens()
	if o.Aged {
		for _, t := range joinTokens {
			if t.Server {
				o.expect(o.shell(o.machines["s1"], "consul join-token revoke "+t.ID), 0)
			}
		}
		joinTokens = o.joinTokens()
	}
	gone := o.growClients("c3")
	lost, next := o.loseAll(save)
	o.lose(gone)
	agenttest.Check(o.t, o.readManagementToken(o.secrets))
	o.updateClients()
	o.startForRestore(next)
	restore(next[0])
	o.useToken(token)
	o.do(next[0], activateInitial)
	o.do(next[0], finishRecovery, "NODE", string(gone.name))
	o.checkTrust(lost[0], next)
	o.checkDeleted()
	restored := o.joinTokens()
	if !slices.Equal(restored, joinTokens) {
		o.must(staysRevoked, fmt.Errorf("the join tokens are %v, and were %v", restored, joinTokens))
	}
}

func (o *operator) recoverWithNewSecrets() {
	_, next := o.loseAll(saveBackup)
	first := next[0]
	first.founder, first.seeds = true, []string{}
	if o.Habit == wavering {
		o.foundWaiting(first)
		o.startAndDiscard(next)
	}
	o.foundWaiting(first)
	o.startAllWaiting(next[1:])
	o.restoreBackup(first, restoreNew)
	agenttest.Check(o.t, os.Rename(o.dir+"/client.token", o.tokenFile(false)))
	o.checkDeleted()
}

// foundWaiting starts a secure cluster with new secrets.
func (o *operator) foundWaiting(first *machine) {
	o.do(first, startWaiting)
	o.must(works, errors.Join(first.process.awaitReady(agenttest.Patience), o.readManagementToken(first.dataDir()+"/secure")))
	o.useToken(o.token)
	o.must(works, createJoinToken(first.process, `{"Server": true}`, o.tokenFile(true)))
}

// checkTrust checks that the new servers end up trusting the same CAs as a lost one, and so not a retired CA.
func (o *operator) checkTrust(lost *machine, next []*machine) {
	want, err := os.ReadFile(lost.dataDir() + "/secure/ca.pem")
	agenttest.Check(o.t, err)
	for _, m := range next {
		o.must(staysRevoked, eventually(commandTimeout, func() error {
			got, err := os.ReadFile(m.dataDir() + "/secure/ca.pem")
			if !slices.Equal(got, want) {
				return errors.Join(fmt.Errorf("%s trusts other CAs than the lost servers did", m.name), err)
			}
			return nil
		}))
	}
}

// updateClients puts the present servers in each client agent's retry_join.
func (o *operator) updateClients() {
	for _, name := range o.model.Names(func(n *model.Node) bool { return n.Name.IsClient() }) {
		o.reload(o.machines[name])
	}
}

type joinToken struct {
	ID     string
	Server bool
}

func (o *operator) joinTokens() []joinToken {
	all, err := get[[]joinToken](o.contact(), "join-tokens")
	o.must(serves, err)
	slices.SortFunc(all, func(a, b joinToken) int { return strings.Compare(a.ID, b.ID) })
	return all
}

// checkDeleted checks that the recovery has not revived an ACL token.
func (o *operator) checkDeleted() {
	o.settle()
	tokens, err := get[[]api.ACLToken](o.contact(), "acl/tokens")
	o.must(serves, err)
	for _, t := range tokens {
		if slices.Contains(o.deleted, t.SecretID) {
			o.must(staysRevoked, fmt.Errorf("the deleted token %q is back", t.Description))
		}
	}
}
