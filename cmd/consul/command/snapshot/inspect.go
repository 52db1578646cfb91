package snapshot

import (
	"cmp"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"

	"github.com/hashicorp/raft"

	"github.com/actor-consul/consul/cmd/consul/cli"
	"github.com/actor-consul/consul/cmd/consul/migration"
	"github.com/actor-consul/consul/messages/archive"
	"github.com/actor-consul/consul/messages/wire"
)

// snapshotInspectCommand summarizes the content of a snapshot archive.
type snapshotInspectCommand struct {
	cli.Base
	opener     *Opener
	keyDetails bool
	keys       archive.KeyOptions
}

func newSnapshotInspectCommand(ui cli.UI) cli.Command {
	c := &snapshotInspectCommand{Base: cli.NewBase(ui, cli.Usage{
		Name:     "snapshot inspect",
		Operands: "FILE",
		Summary:  "Verify and summarize a snapshot",
		About: `
Verifies a snapshot, and shows its Raft index and the count and size of each
record type. FILE is an archive from "consul snapshot save", - for standard
input, or a server's own state.bin with its meta.json in the same directory.
No agent is required. It also lists the record types, config entry kinds and
fields that a restore would drop or ignore, such as a newer Consul's fields.`,
		Example: `
$ consul snapshot inspect backup.snap
 ID           2-13-1602222343947
 Size         5141
 Index        13
 Term         2
 Version      1

 Type           Count      Size
 ----           ----       ----
 Register       3          1.7KB
 ...

$ consul snapshot inspect -kvdetails -kvdepth=3 -kvfilter=vault/ backup.snap`,
	})}
	c.opener = NewOpener(&c.Base)
	c.FormatFlag()
	c.Flags.BoolVar(&c.keyDetails, "kvdetails", false, "show the space used by each KV prefix")
	c.Flags.IntVar(&c.keys.Depth, "kvdepth", 2, "with -kvdetails, group keys by their first `N` path segments")
	c.Flags.StringVar(&c.keys.Prefix, "kvfilter", "", "with -kvdetails, include only keys with this `PREFIX`")
	return c
}

// Run implements cli.Command.
func (c *snapshotInspectCommand) Run(args []string) int {
	operands, ok := c.Parse(args, 1, 1)
	if !ok {
		return 1
	}
	keys, err := c.keyOptions()
	if err != nil {
		return c.UsageError(err)
	}
	report, err := c.inspect(operands[0], keys)
	if err != nil {
		return c.Failed("Error reading snapshot: %s", withRemedy(err))
	}
	c.Show(report, report.table()+lossesText(report.Losses))
	return 0
}

// keyOptions returns how to count the keys, or nil without -kvdetails.
func (c *snapshotInspectCommand) keyOptions() (*archive.KeyOptions, error) {
	if c.keyDetails {
		if c.keys.Depth < 0 {
			return nil, fmt.Errorf("-kvdepth cannot be negative, got %d", c.keys.Depth)
		}
		return &c.keys, nil
	}
	var err error
	c.Flags.Visit(func(f *flag.Flag) {
		if f.Name == "kvdepth" || f.Name == "kvfilter" {
			err = fmt.Errorf("-%s requires -kvdetails", f.Name)
		}
	})
	return nil, err
}

// inspect reads an archive, or the state.bin of a snapshot in raft's directory.
func (c *snapshotInspectCommand) inspect(path string, keys *archive.KeyOptions) (*snapshotReport, error) {
	f, err := c.opener.open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	var meta *raft.SnapshotMeta
	var summary *archive.Summary
	var losses []migration.Loss
	read := func(_ *raft.SnapshotMeta, state io.Reader) (err error) {
		losses, err = findLosses(state, func(r io.Reader) (err error) { summary, err = archive.InspectState(r, keys); return err })
		return err
	}
	if strings.EqualFold(filepath.Base(path), archive.StateFile) {
		if meta, err = raftMeta(path); err == nil {
			err = read(meta, f)
		}
		if err == nil && summary.Size != meta.Size {
			err = fmt.Errorf("the state is %d bytes long, but %s says %d", summary.Size, archive.MetaFile, meta.Size)
		}
	} else {
		meta, err = archive.Check(f, archive.Limits{}, read)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return newSnapshotReport(meta, summary, losses), nil
}

// findLosses calls read with a state.bin, and returns what a restore would lose. It reads state only once, because it may be a pipe.
func findLosses(state io.Reader, read func(state io.Reader) error) (losses []migration.Loss, err error) {
	copied, w := io.Pipe()
	done := make(chan error, 1)
	go func() {
		var err error
		losses, err = migration.Dropped(copied)
		_, _ = io.Copy(io.Discard, copied) // after an error, read must not block
		done <- err
	}()
	err = read(io.TeeReader(state, w))
	w.Close()
	err = cmp.Or(err, <-done)
	return losses, err
}

// lossesText returns the paragraph to append to a report, or "".
func lossesText(losses []migration.Loss) (text string) {
	if len(losses) > 0 {
		text = "\n\nA restore would drop or ignore:"
	}
	for _, loss := range losses {
		text += "\n  " + cli.Printable(loss.String())
	}
	return text
}

// raftMeta reads the meta.json in the directory of a state.bin.
func raftMeta(path string) (*raft.SnapshotMeta, error) {
	text, err := os.ReadFile(filepath.Join(filepath.Dir(path), archive.MetaFile))
	if err != nil {
		return nil, fmt.Errorf("snapshot metadata: %w", err)
	}
	return archive.ParseMeta(text)
}

// snapshotReport is the output of snapshot inspect. Its field names are those of Consul's
// JSON.
type snapshotReport struct {
	Meta        snapshotMeta
	Stats       []snapshotStat
	StatsKV     []snapshotStat
	TotalSize   int64
	TotalSizeKV int64
	Losses      []migration.Loss `json:",omitempty"` // not in Consul
}

// snapshotMeta identifies a snapshot.
type snapshotMeta struct {
	ID      string
	Size    int64
	Index   uint64
	Term    uint64
	Version raft.SnapshotVersion
}

// snapshotStat is the number of records of one type, or below one key prefix, and their size
// in bytes.
type snapshotStat struct {
	Name  string
	Sum   int64
	Count int
}

func newSnapshotReport(meta *raft.SnapshotMeta, s *archive.Summary, losses []migration.Loss) *snapshotReport {
	return &snapshotReport{
		Meta:        snapshotMeta{ID: meta.ID, Size: meta.Size, Index: meta.Index, Term: meta.Term, Version: meta.Version},
		Stats:       stats(s.Types, func(u archive.Usage) string { return wire.MessageType(u.Type).String() }),
		StatsKV:     stats(s.Keys, func(u archive.Usage) string { return u.Prefix }),
		TotalSize:   s.Size,
		TotalSizeKV: s.KeySize,
		Losses:      losses,
	}
}

// stats returns usages with their names, the largest first, and then by name.
func stats(usages []archive.Usage, name func(archive.Usage) string) []snapshotStat {
	var all []snapshotStat
	for _, u := range usages {
		all = append(all, snapshotStat{Name: name(u), Sum: u.Size, Count: u.Count})
	}
	slices.SortFunc(all, func(a, b snapshotStat) int {
		return cmp.Or(cmp.Compare(b.Sum, a.Sum), cmp.Compare(a.Name, b.Name))
	})
	return all
}

// table formats the report with the same columns as Consul.
func (r *snapshotReport) table() string {
	var b strings.Builder
	w := tabwriter.NewWriter(&b, 8, 8, 6, ' ', 0)
	fmt.Fprintf(w, " ID\t%s\n Size\t%d\n Index\t%d\n Term\t%d\n Version\t%d\n",
		cli.Printable(r.Meta.ID), r.Meta.Size, r.Meta.Index, r.Meta.Term, r.Meta.Version)
	statsTable(w, "Type", r.Stats, r.TotalSize)
	if r.StatsKV != nil {
		statsTable(w, "Key Name", r.StatsKV, r.TotalSizeKV)
	}
	w.Flush() //nolint:errcheck // writing to a strings.Builder never fails
	return strings.TrimSuffix(b.String(), "\n")
}

func statsTable(w io.Writer, head string, all []snapshotStat, total int64) {
	const line = "----"
	fmt.Fprintf(w, "\n %s\tCount\tSize\n %s\t%s\t%s\n", head, line, line, line)
	for _, s := range all {
		fmt.Fprintf(w, " %s\t%d\t%s\n", cli.Printable(s.Name), s.Count, byteSize(s.Sum))
	}
	fmt.Fprintf(w, " %s\t%s\t%s\n Total\t\t%s\n", line, line, line, byteSize(total))
}

// byteSize formats a size as Consul does, such as 17.2KB; a KB is 1024 bytes.
func byteSize(bytes int64) string {
	if bytes == 0 {
		return "0"
	}
	value, unit := float64(bytes), 0
	units := []string{"B", "KB", "MB", "GB", "TB"}
	for value >= 1024 && unit < len(units)-1 {
		value, unit = value/1024, unit+1
	}
	return strings.TrimSuffix(strconv.FormatFloat(value, 'f', 1, 64), ".0") + units[unit]
}
