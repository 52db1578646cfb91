package snapshot

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/util/plural"
	"github.com/actor-consul/consul/cmd/consul/cli"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/archive"
	"github.com/actor-consul/consul/messages/wire"
)

// snapshotRestoreCommand replaces the state of the servers with that of an archive.
type snapshotRestoreCommand struct {
	cli.HTTPCommand
	opener *Opener
	dryRun bool
}

func newSnapshotRestoreCommand(ui cli.UI) cli.Command {
	c := &snapshotRestoreCommand{HTTPCommand: cli.NewHTTPCommand(ui, cli.Usage{
		Name:     "snapshot restore",
		Operands: "FILE",
		Summary:  "Restore the servers' state from a snapshot",
		About: `
Replaces the servers' state with the snapshot in FILE, or from standard input
for -. It discards all writes since the snapshot. The peer set does not
change, even if the snapshot is from another cluster, and the servers register
themselves and the current members in the catalog again. A cluster that was
started with -secure also keeps its credentials. Servers that were rebuilt from
the saved cluster's server.token take the snapshot's credentials instead.

A mesh CA that has retired a key since the snapshot is kept with its
configuration, so that the key does not sign again. To undo such a change, use
"consul connect ca set-config".

The leader first saves the state that it replaces, and the command prints that
file's path. To undo the restore, restore that file.

Nothing changes if the snapshot is corrupt or incomplete. Restoring is meant
for disaster recovery, and does not tolerate a server failure while it runs.

A snapshot from other servers is isolated: these servers do not contact its
cluster peers or its Vault until you run "consul snapshot activate".

With -dry-run, nothing is written: the command compares the snapshot with the
current state, and lists each record that would be added (+), removed (-) or
changed (~). It also lists what the restore would drop or ignore.`,
		Example: `
$ consul snapshot restore -dry-run backup.snap
~ KVS app/port
- KVS app/user
Nothing was written. A restore would change 2 records, from index 9120 to 8419

$ consul snapshot restore backup.snap
Restored snapshot`,
	})}
	c.ServerFlags()
	c.opener = NewOpener(&c.Base)
	c.Flags.BoolVar(&c.dryRun, "dry-run", false, "show what would change, without writing anything")
	return c
}

// Run implements cli.Command.
func (c *snapshotRestoreCommand) Run(args []string) int {
	operands, ok := c.Parse(args, 1, 1)
	if !ok {
		return 1
	}
	cfg := c.HTTP.Config()
	agent, ok := c.Connect(cfg)
	if !ok {
		return 1
	}
	undo := &undoRecorder{next: cfg.HttpClient.Transport}
	cfg.HttpClient.Transport = undo
	f, summary, err := c.openVerified(operands[0])
	if err != nil {
		return c.Failed("Error opening snapshot file: %s", withRemedy(err))
	}
	defer f.Close()
	ctx, stop := cli.SignalContext()
	defer stop()
	serversWait := false
	if c.dryRun {
		p, err := compareWithServers(ctx, agent, c.HTTP.Stale, f)
		if err != nil {
			return c.Failed("Error comparing the snapshot with the servers: %s", c.HTTP.Explain(err))
		}
		for _, line := range p.lines {
			c.UI.Output(cli.Printable(line))
		}
		c.UI.Output(fmt.Sprintf("Nothing was written. A restore would change %s, from index %d to %d", plural.Count(len(p.lines), "record"), p.now.index, p.then.index) +
			lossesText(p.then.losses))
		for _, note := range p.credentials {
			c.UI.Output("Credentials: " + cli.Printable(note))
		}
		if p.warning != "" {
			c.UI.Warn(p.warning)
		}
		serversWait = p.now.awaitsRestore
		if serversWait && p.now.access == nil {
			c.UI.Warn("The servers are waiting for a restore, so they have not checked your token. The snapshot's tokens do not work before the restore")
		}
	} else {
		if err := agent.Snapshot().Restore((&api.WriteOptions{}).WithContext(ctx), f); err != nil {
			return c.Failed("Error restoring snapshot: %s%s", c.HTTP.Explain(err), unknownOutcomeAdvice(ctx, err))
		}
		c.UI.Output("Restored snapshot")
		if undo.File != "" {
			c.UI.Warn(undo.advice(ctx, agent))
		}
		if warning := isolationWarning(agent, summary); warning != "" {
			c.UI.Warn(warning)
		}
	}
	c.warnAbout(ctx, agent, summary, serversWait)
	return 0
}

// unknownOutcomeAdvice returns a line to add to the error of a restore that the servers may still apply, and "" for any other error.
func unknownOutcomeAdvice(ctx context.Context, err error) string {
	if ctx.Err() == nil && !errors.Is(err, io.EOF) && !wire.Matches(err, messages.ErrLeadershipLost) && !wire.Matches(err, messages.ErrOutcomeUnknown) {
		return ""
	}
	return "\nThe restore may have taken effect, or may still do so and discard later writes. If `consul status` shows a stalled " +
		"agent, kill it instead of letting it resume. Wait a minute, and add -dry-run to compare the data with the snapshot"
}

// warnAbout prints what the archive has that these servers treat in another way than those that have saved it.
func (c *snapshotRestoreCommand) warnAbout(ctx context.Context, agent *api.Client, summary *archive.Summary, serversWait bool) {
	if kept := consulRecords(summary); kept != "" {
		c.UI.Warn("Only Consul servers use these records; actor-consul keeps them for later snapshots: " + kept)
	}
	if hasTokens(summary) {
		disabled := aclsDisabled(ctx, agent, serversWait)
		if disabled {
			c.UI.Warn("The snapshot has ACL tokens, but ACLs are disabled here: anyone can read and write the restored data. " +
				"Set acl.enabled = true and the acl.default_policy of the original cluster")
		}
	}
}

// aclsDisabled asks the agent, which responds itself if it has no ACLs. Servers that wait for a restore would only hold the request.
func aclsDisabled(ctx context.Context, agent *api.Client, serversWait bool) bool {
	if serversWait {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Second)
		defer cancel()
	}
	_, _, err := agent.ACL().Replication((&api.QueryOptions{}).WithContext(ctx))
	return wire.Matches(err, wire.ErrACLDisabled)
}

func hasTokens(summary *archive.Summary) bool {
	return slices.ContainsFunc(summary.Types, func(u archive.Usage) bool { return wire.MessageType(u.Type) == wire.ACLTokenSetRequestType })
}

// consulRecords returns the types of records that only servers of Consul use, with their numbers.
func consulRecords(summary *archive.Summary) string {
	var types []string
	for _, u := range summary.Types {
		if t := wire.MessageType(u.Type); t.UsedByConsulOnly() {
			types = append(types, fmt.Sprintf("%s (%d)", t, u.Count))
		}
	}
	slices.Sort(types)
	return strings.Join(types, ", ")
}

// openVerified opens an archive after checking that it is complete and undamaged, and returns
// what it contains. It does not check an unencrypted pipe, which the server does.
func (c *snapshotRestoreCommand) openVerified(path string) (*input, *archive.Summary, error) {
	in, err := c.opener.open(path)
	if err != nil {
		return nil, nil, err
	}
	summary := &archive.Summary{}
	verify := func(r io.Reader) (err error) { _, summary, err = archive.Inspect(r, nil, archive.Limits{}); return err }
	info, err := in.file.Stat()
	switch {
	case err != nil:
	case info.Mode().IsRegular():
		if err = verify(in); err == nil {
			err = in.rewind()
		}
	case in.encrypted:
		defer in.Close()
		copied, err := spool(in, verify)
		return copied, summary, err
	}
	if err != nil {
		in.Close()
		return nil, nil, fmt.Errorf("%s: %w", path, err)
	}
	return in, summary, nil
}
