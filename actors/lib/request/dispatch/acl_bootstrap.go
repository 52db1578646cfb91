package dispatch

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/actor-consul/consul/actors/lib/pki/enroll"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// ACLBootstrap creates the first management token. After a bootstrap there is another one only if an
// operator has written the index of the last one into a file on the leader.
var ACLBootstrap = &Operation[wire.ACLBootstrapRequest, wire.ACLToken]{Method: endpoint.ACLBootstrap.Method, Traits: endpoint.BeforeRestore, Run: bootstrapACL}

// resetFile is the name of that file. Its name and its content are Consul's.
const resetFile = "acl-bootstrap-reset"

func bootstrapACL(ctx context.Context, a Access, args *wire.ACLBootstrapRequest, reply *wire.ACLToken) error {
	view := a.cfg.View()
	if a.cfg.ACL.Enabled && a.cfg.ACL.IsPrimary(a.cfg.Datacenter) && (!a.cfg.Status.Load().Leads() || view.ACLPolicy(nil, acl.GlobalManagement.ID) == nil) {
		return messages.ErrNotLeader // a new leader creates the policy in a moment
	}
	if a.cfg.Secure && !enroll.Clusters.Has(view, "") {
		return messages.ErrNotLeader // the issuer is about to store the first server's management token
	}
	if last := view.ACLBootstrapIndex(); last != 0 && a.cfg.DataDir != "" {
		path := filepath.Join(a.cfg.DataDir, resetFile)
		index, err := readResetFile(path)
		if err != nil {
			return err
		}
		if args.ResetIndex = index; index == last {
			// The file goes first: it must not allow another bootstrap after a snapshot is restored.
			if err := os.Remove(path); err != nil {
				return fmt.Errorf("remove the ACL bootstrap reset file: %w", err)
			}
		}
	}
	r := &invocation{Access: a, method: &endpoint.ACLBootstrap, args: args, reply: reply}
	return r.write(ctx, &endpoint.ACLBootstrap)
}

// readResetFile returns the index in the file, or 0 if there is no file, or no number in it.
func readResetFile(path string) (index uint64, err error) {
	f, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return 0, nil
	}
	if err != nil {
		return 0, fmt.Errorf("read the ACL bootstrap reset file: %w", err)
	}
	defer f.Close()
	if _, err := fmt.Fscanf(io.LimitReader(f, 64), "%d", &index); err != nil {
		return 0, nil //nolint:nilerr // the file has no number
	}
	return index, nil
}
