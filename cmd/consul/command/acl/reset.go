package acl

import (
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/cmd/consul/cli"
	"github.com/actor-consul/consul/messages/lazyregexp"
	"github.com/actor-consul/consul/messages/statusrpc"
)

// usedBootstrap matches the text of a server that was bootstrapped before.
var usedBootstrap = lazyregexp.New(`ACL bootstrap no longer allowed \(reset index: (\d+)\)`)

// resetFile is the name of the file that allows another bootstrap.
const resetFile = "acl-bootstrap-reset"

// leaderPlace says where the file belongs. Unknown fields are empty: without a management token, the
// agent shows only the address.
type leaderPlace struct{ name, addr, dataDir string }

// findLeader returns what the token of the command may know of the leader.
func findLeader(agent *api.Client) (p leaderPlace) {
	addr, err := agent.Status().Leader()
	if err != nil {
		return p
	}
	p.addr = addr
	members, err := agent.Agent().Members(false)
	if err != nil {
		return p
	}
	for _, m := range members {
		if m.Tags["role"] == "consul" && net.JoinHostPort(m.Addr, m.Tags["port"]) == addr {
			p.name = m.Name
		}
	}
	self, err := agent.Agent().Self()
	if err != nil {
		return p
	}
	if name, _ := self["Config"]["NodeName"].(string); name != "" && name == p.name {
		p.dataDir, _ = self["DebugConfig"]["DataDir"].(string)
	}
	return p
}

// resetSteps returns what an operator does on a cluster whose management tokens are lost.
func resetSteps(index string, p leaderPlace) string {
	server := "the leader"
	switch {
	case p.name != "":
		server = fmt.Sprintf("the leader, %s (%s)", p.name, p.addr)
	case p.addr != "":
		server = fmt.Sprintf("the leader at %s", p.addr)
	}
	path, where := filepath.Join("DATA_DIR", resetFile), ", where DATA_DIR is its data_dir"
	if p.dataDir != "" {
		path, where = filepath.Join(p.dataDir, resetFile), ""
	}
	return fmt.Sprintf(`If no management token is left, allow one more bootstrap:
  1. On %s, run this%s:
       echo %s > %s
  2. On this machine, run again: consul acl bootstrap
     It lists the old management tokens. With -revoke-old it also deletes them.
If another server becomes the leader in between, repeat the first step there.`, server, where, index, path)
}

// withResetSteps adds the steps to the error of a cluster that was bootstrapped before.
func withResetSteps(agent *api.Client, err error) error {
	if used := usedBootstrap().FindStringSubmatch(err.Error()); used != nil {
		return fmt.Errorf("%w\n%s", err, resetSteps(used[1], findLeader(agent)))
	}
	return err
}

// managementTokens returns the tokens that may do everything, by themselves or by a role, except for the
// one with the accessor.
func managementTokens(tokens []*api.ACLTokenListEntry, roles []*api.ACLRole, except string) (old []*api.ACLTokenListEntry) {
	manages := func(links []*api.ACLLink) bool {
		return slices.ContainsFunc(links, func(l *api.ACLLink) bool { return l.ID == globalManagementID })
	}
	byRole := map[string]bool{}
	for _, r := range roles {
		byRole[r.ID] = manages(r.Policies)
	}
	for _, t := range tokens {
		if t.AccessorID != except && (manages(t.Policies) || slices.ContainsFunc(t.Roles, func(l *api.ACLLink) bool { return byRole[l.ID] })) {
			old = append(old, t)
		}
	}
	return old
}

// globalManagementID is the ID of the policy that allows everything.
const globalManagementID = "00000000-0000-0000-0000-000000000001"

// awaitsRestore reports whether the servers are known to wait for a restore.
func awaitsRestore(agent *api.Client, read *api.QueryOptions) bool {
	var status statusrpc.Status
	_, err := agent.Raw().Query("/v1/operator/status", &status, read)
	return err == nil && slices.ContainsFunc(status.Problems, func(p statusrpc.Problem) bool { return p.Cause == condition.AwaitingRestore })
}

// oldManagementTokens lists the management tokens beside a new one, and deletes them if revoke is set. Only
// then it returns an error: the new token is valid in any case.
func (c *aclCommand) oldManagementTokens(agent *api.Client, token *api.ACLToken, revoke bool) error {
	read := &api.QueryOptions{Token: token.SecretID}
	if !revoke && awaitsRestore(agent, read) { // the servers would hold the request, and the restore replaces all tokens
		return nil
	}
	tokens, _, err := agent.ACL().TokenList(read)
	var roles []*api.ACLRole
	if err == nil {
		roles, _, err = agent.ACL().RoleList(read)
	}
	if err != nil {
		err = c.requestError("The new token is valid. Failed to list the old ones", err)
		if !revoke {
			c.UI.Warn(cli.PrintableLines(err.Error()))
			return nil
		}
		return err
	}
	old := managementTokens(tokens, roles, token.AccessorID)
	if len(old) == 0 {
		return nil
	}
	var errs []error
	rows := make([][]string, len(old))
	for i, t := range old {
		rows[i] = []string{"", t.AccessorID, t.CreateTime.UTC().Format(time.DateTime), cli.Printable(t.Description)}
		if !revoke {
			continue
		}
		rows[i][0] = "revoked"
		if _, err := agent.ACL().TokenDelete(t.AccessorID, &api.WriteOptions{Token: token.SecretID}); err != nil {
			rows[i][0] = "still valid"
			errs = append(errs, c.requestError("Failed to revoke "+t.AccessorID, err))
		}
	}
	text := "\nOther tokens with the policy global-management:\n" + cli.Align(rows)
	if !revoke {
		text += "\nTo delete a lost token: consul acl token delete -accessor-id=ID"
	}
	c.UI.Warn(text)
	return errors.Join(errs...)
}
