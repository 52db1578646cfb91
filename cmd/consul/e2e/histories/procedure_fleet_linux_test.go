package histories

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/histories/model"
	"github.com/actor-consul/consul/cmd/consul/e2e/histories/story"
)

// servers returns the cluster's servers, with the leader last.
func (o *operator) servers() (all []*machine) {
	for _, name := range o.model.Names(func(n *model.Node) bool { return n.Name.MayVote() }) {
		all = append(all, o.machines[name])
	}
	o.must(accepts, eventually(agenttest.Patience, func() error {
		leader, err := get[string](o.contact(), "status/leader")
		i := slices.IndexFunc(all, func(m *machine) bool { return leader == o.ip(m.name)+":8300" })
		if i < 0 {
			return errors.Join(errors.New("no server is the leader"), err)
		}
		all = slices.Concat(all[i+1:], all[:i+1])
		return nil
	}))
	return all
}

func (o *operator) shuffledServers() []*machine {
	all := o.servers()
	o.random.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	return all
}

// newServer returns a machine with a new name and address.
func (o *operator) newServer() *machine {
	o.named++
	m := o.newMachine(story.Name(fmt.Sprint("s", o.named)))
	m.bootstrapExpect = o.story.Shape.Servers
	return m
}

// successor adds an empty server in place of a lost one, and does not start it.
func (o *operator) successor(lost *machine) *machine {
	m := o.newServer()
	if o.SameName {
		delete(o.machines, m.name)
		m.name, o.machines[lost.name] = lost.name, m
	}
	if o.SameAddress {
		m.host = lost.host
	}
	o.record(story.Add, m)
	o.record(story.Kill, m)
	return m
}

// lose destroys machines. The model forgets them, so only the manual's commands remove them from the cluster.
func (o *operator) lose(lost ...*machine) {
	for _, m := range lost {
		o.journal.note("%s is gone", m.name)
		o.record(story.Kill, m)
		o.power(m, false)
		m.kill()
		o.model.Nodes = slices.DeleteFunc(o.model.Nodes, func(n *model.Node) bool { return n.Name == m.name })
	}
}

// copyFile copies a file from the working directory.
func (o *operator) copyFile(name, to string) {
	content, err := os.ReadFile(filepath.Join(o.dir, name))
	agenttest.Check(o.t, err)
	o.writeFile(to, string(content))
}

func (o *operator) writeFile(path, content string) {
	agenttest.Check(o.t, os.WriteFile(path, []byte(content), 0o600))
}

// age compacts the logs. In a secure cluster, it first rotates both keys, and replaces the management token.
func (o *operator) age() {
	first := o.machines["s1"]
	if o.story.Shape.Secure {
		for _, command := range rotateKeys.commands(o.t) {
			o.expect(o.shell(first, command), 0)
		}
		o.dropApplications(true)
		old, oldErr := get[api.ACLToken](first.process, "acl/token/self")
		next, nextErr := call[api.ACLToken](first.process, http.MethodPut, "acl/token", `{"Policies": [{"Name": "global-management"}]}`)
		o.must(forms, errors.Join(oldErr, nextErr))
		o.useToken(next.SecretID)
		o.must(forms, errors.Join(o.registerServices(), first.process.operate(http.MethodDelete, "acl/token/"+old.AccessorID, "")))
		o.deleted = append(o.deleted, old.SecretID)
	}
	o.compact(o.servers()...)
	o.settle()
}

func (o *operator) useToken(token string) {
	o.token = token
	for _, p := range o.working(anyNode) {
		p.token.Store(&token)
	}
}

// compact writes more entries than a log retains, and makes each server take a snapshot.
func (o *operator) compact(servers ...*machine) {
	o.writeSome()
	for _, m := range servers {
		o.must(forms, eventually(agenttest.Patience, func() error { return m.process.operate(http.MethodGet, "snapshot?stale", "") }))
	}
}

func (o *operator) writeSome() {
	for range 10 {
		_, err := o.awaitWrite(agenttest.Patience)
		o.must(accepts, err)
	}
}
