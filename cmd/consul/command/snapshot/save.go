package snapshot

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"filippo.io/age"
	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/util/durable"
	"github.com/actor-consul/consul/cmd/consul/cli"
	"github.com/actor-consul/consul/messages/archive"
	"github.com/actor-consul/consul/messages/wire"
)

// snapshotSaveCommand writes the state of the servers to a file.
type snapshotSaveCommand struct {
	cli.HTTPCommand
	append     string
	final      bool
	recipients RecipientSettings
}

func newSnapshotSaveCommand(ui cli.UI) cli.Command {
	c := &snapshotSaveCommand{HTTPCommand: cli.NewHTTPCommand(ui, cli.Usage{
		Name:     "snapshot save",
		Operands: "FILE",
		Summary:  "Save a snapshot of the servers' state",
		About: `
Saves a point-in-time snapshot of the servers' state to FILE, or to standard
output for -. The checksums are verified before FILE is replaced, so FILE is
never left incomplete.

The snapshot contains secrets, so the file is readable only by its owner. With
-age-recipient or -age-recipients-file, it is encrypted before it is written.

With -final, the snapshot is the last one before the servers are replaced. Run it
against the leader, from a machine that keeps running and reaches the server
ports. It asks you to stop the other servers, and then the leader, and exits with
0 if the snapshot has every acknowledged write. It also works with Consul.

A stopped container or machine looks like one that is cut off. If that leaves
doubt, the command writes FILE, names the servers to check, and exits with 2.`,
		Example: `
$ consul snapshot save backup.snap
Saved and verified snapshot to index 8419

$ consul snapshot save -stale - | ssh backups 'umask 077 && cat >consul.snap'`,
	})}
	c.ServerFlags()
	c.recipients.AddFlags(c.Flags)
	c.Flags.StringVar(&c.append, "append-filename", "", "insert `FIELDS` before the file's extension: version, dc, or version,dc")
	c.Flags.BoolVar(&c.final, "final", false, "wait until all servers are stopped, and verify that no acknowledged write is missing")
	return c
}

// The result of -final if servers went silent.
const (
	exitUnconfirmed = 2
	unconfirmedText = `Saved the snapshot to index %d, but these servers are silent, so they are either stopped or cut off: %s
If they went silent because you stopped their containers or machines, the snapshot is complete, and you can continue.
Otherwise it may miss writes: start all servers, and repeat this on the leader.`
)

// Run implements cli.Command.
func (c *snapshotSaveCommand) Run(args []string) int {
	operands, ok := c.Parse(args, 1, 1)
	if !ok {
		return 1
	}
	parts, err := parseAppend(c.append)
	if err != nil {
		return c.UsageError(err)
	}
	if len(parts) > 0 && operands[0] == cli.StandardStream {
		return c.UsageError(errors.New("-append-filename needs a file, not standard output"))
	}
	if c.final && c.HTTP.Datacenter != "" {
		return c.UsageError(errors.New("-final cannot be combined with -datacenter; point -http-addr at the leader"))
	}
	recipients, err := c.recipients.Load()
	if err != nil {
		return c.UsageError(err)
	}
	if len(recipients) == 0 && filepath.Ext(operands[0]) == EncryptedExtension {
		return c.UsageError(errors.New("a file that ends in .age must be encrypted; add -age-recipient or -age-recipients-file, or choose another name"))
	}
	agent, ok := c.Client()
	if !ok {
		return 1
	}
	path, err := c.fileName(agent, operands[0], parts)
	if err != nil {
		return c.Failed("Error connecting to Consul agent: %s", c.HTTP.Explain(err))
	}
	final := &fence{agent: agent, probe: probePort}
	index, err := c.save(agent, path, recipients, final)
	if err != nil {
		status := c.Failed("Error saving snapshot: %s", c.HTTP.Explain(err))
		if c.final {
			c.UI.Error("This attempt saved nothing. Do not continue with an earlier snapshot if the servers have run since then.")
			c.moveAside(path)
		}
		return status
	}
	if len(final.silent) > 0 {
		c.UI.Error(fmt.Sprintf(unconfirmedText, index, cli.Printable(strings.Join(final.silent, ", "))))
		return exitUnconfirmed
	}
	message := fmt.Sprintf("Saved and verified snapshot to index %d", index)
	if c.final {
		message += ". It has every acknowledged write"
	}
	if path == cli.StandardStream {
		c.UI.Error(message) // standard output has the archive
	} else {
		c.UI.Output(message)
	}
	return 0
}

// parseAppend parses the value of -append-filename.
func parseAppend(text string) ([]string, error) {
	if text == "" {
		return nil, nil
	}
	parts := strings.Split(text, ",")
	for _, p := range parts {
		if p != "version" && p != "dc" {
			return nil, fmt.Errorf("invalid -append-filename %q: use version, dc, or version,dc", p)
		}
	}
	return parts, nil
}

// moveAside renames an earlier attempt's file, so that the next step of a cutover cannot restore it by mistake.
func (c *snapshotSaveCommand) moveAside(path string) {
	info, err := os.Lstat(path)
	if path == cli.StandardStream || err != nil || !info.Mode().IsRegular() {
		return
	}
	earlier := path + "." + info.ModTime().UTC().Format("20060102T150405Z") + "-" + rand.Text()[:6] // unique, so that no snapshot is overwritten
	err = durable.Rename(path, earlier)
	if err != nil {
		c.UI.Error(fmt.Sprintf("%s is such an earlier snapshot: %s", path, err))
		return
	}
	c.UI.Error(fmt.Sprintf("The earlier %s was renamed to %s", path, earlier))
}

// fileName inserts the version and the datacenter into the name of a file, if parts has
// them: backup.snap becomes backup-1.19.2-dc1.snap.
func (c *snapshotSaveCommand) fileName(agent *api.Client, path string, parts []string) (string, error) {
	if len(parts) == 0 {
		return path, nil
	}
	self, err := cli.ReadAgentConfig(agent)
	if err != nil {
		return "", err
	}
	values := map[string]string{"dc": cmp.Or(c.HTTP.Datacenter, self.Datacenter), "version": self.Version}
	ext := filepath.Ext(path)
	if ext == EncryptedExtension && c.recipients.IsSet() {
		ext = filepath.Ext(strings.TrimSuffix(path, ext)) + ext
	}
	name := strings.TrimSuffix(path, ext)
	for _, p := range []string{"version", "dc"} { // always in Consul's order
		if !slices.Contains(parts, p) {
			continue
		}
		if v := values[p]; v == "" || strings.ContainsAny(v, `/\`) {
			return "", fmt.Errorf("the agent returned %q as its %s, which cannot be part of a file name", v, p)
		}
		name += "-" + values[p]
	}
	return name + ext, nil
}

// save writes an archive to path and returns the raft index of its state.
func (c *snapshotSaveCommand) save(agent *api.Client, path string, recipients []age.Recipient, final *fence) (index uint64, err error) {
	ctx, stop := cli.SignalContext()
	defer stop()
	write, get := cli.ReplaceFile, Download
	if path == cli.StandardStream { // the reader of a pipe may still fail, so there is nothing to confirm
		write, get = writeToOutput, download
	}
	err = write(path, func(f *os.File) (err error) {
		if c.final { // after the file is created, so that a wrong path does not fail during the outage
			index, err = final.download(ctx, f, recipients, c.UI.Warn)
		} else {
			index, err = get(ctx, agent, c.HTTP.Stale, f, recipients)
		}
		return err
	})
	if err == nil && path != cli.StandardStream && !c.final {
		ConfirmStored(ctx, agent)
	}
	return index, err
}

// ConfirmStored makes `consul status` count a downloaded snapshot as a backup. Consul and earlier releases reject the request, and
// have counted the download instead, so its error is ignored.
func ConfirmStored(ctx context.Context, agent *api.Client) {
	ctx, cancel := context.WithTimeout(ctx, cli.CleanupTimeout)
	defer cancel()
	_, _ = agent.Raw().Write("/v1/snapshot/stored", nil, nil, new(api.WriteOptions).WithContext(ctx))
}

// Download is download for a snapshot that counts as a backup only after ConfirmStored.
func Download(ctx context.Context, agent *api.Client, stale bool, f *os.File, recipients []age.Recipient) (index uint64, err error) {
	requireConfirmation(agent)
	return download(ctx, agent, stale, f, recipients)
}

// requireConfirmation keeps the client's downloads from counting as backups without ConfirmStored.
func requireConfirmation(agent *api.Client) {
	if agent.Headers().Get(wire.SnapshotConfirmsHeader) == "" {
		agent.AddHeader(wire.SnapshotConfirmsHeader, "true")
	}
}

// download writes an archive from the agent to f, encrypted if there are recipients, and returns the raft index of its state.
// It verifies the archive as it arrives, because reading it back would need a private key.
func download(ctx context.Context, agent *api.Client, stale bool, f *os.File, recipients []age.Recipient) (index uint64, err error) {
	saved, meta, err := cli.RequestSnapshot(ctx, agent, stale)
	if err != nil {
		return 0, err
	}
	defer saved.Close()
	return meta.LastIndex, store(saved, f, recipients)
}

func store(saved io.Reader, f *os.File, recipients []age.Recipient) error {
	return encrypt(f, recipients, func(w io.Writer) error {
		copied := &transfer{source: io.TeeReader(saved, w)}
		_, err := archive.Verify(copied, archive.Limits{})
		switch {
		case copied.err != nil:
			return fmt.Errorf("the archive download is incomplete: %w", copied.err)
		case err != nil:
			return fmt.Errorf("the archive from the agent is invalid and was not saved: %w", err)
		}
		return nil
	})
}

// transfer records a network or disk error, to distinguish it from an invalid archive.
type transfer struct {
	source io.Reader
	err    error
}

// Read implements io.Reader.
func (t *transfer) Read(p []byte) (int, error) {
	n, err := t.source.Read(p)
	if err != nil && !errors.Is(err, io.EOF) {
		t.err = err
	}
	return n, err
}

// writeToOutput calls write with a new temporary file, and copies that to standard output. On an
// error of write, nothing is copied. The path is not used.
func writeToOutput(_ string, write func(*os.File) error) (err error) {
	f, err := os.CreateTemp("", "consul-snapshot-*")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close(), os.Remove(f.Name())) }()
	if err := write(f); err != nil {
		return err
	}
	if _, err := f.Seek(0, io.SeekStart); err != nil {
		return err
	}
	_, err = io.Copy(os.Stdout, f)
	return err
}
