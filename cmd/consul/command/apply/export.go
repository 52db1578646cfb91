package apply

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"slices"

	"github.com/actor-consul/consul/actors/lib/util/durable"
	"github.com/actor-consul/consul/actors/lib/util/plural"
	"github.com/actor-consul/consul/cmd/consul/cli"
)

// exportCommand writes the cluster's data to a directory.
type exportCommand struct{ command }

func newExportCommand(ui cli.UI) cli.Command {
	c := &exportCommand{}
	c.init(ui, cli.Usage{
		Name:     "export",
		Operands: "DIR",
		Summary:  "Write the cluster's data to a directory",
		About: `
Writes keys, config entries, ACL policies and roles, prepared queries and
external nodes to DIR, for "consul diff" and "consul apply". DIR must be new or
empty. Tokens and private keys are omitted, but values may contain secrets.

  kv/app/port            the key app/port, byte for byte
  kv/shop.kv.yaml        keys below shop/, as for "kv import"; or .kv.json
  config/                one entry in each file, as for "config write"
  acl/policies/NAME.hcl  a policy's rules; NAME.json holds the whole policy
  acl/roles/NAME.json    a role
  queries/NAME.json      a prepared query
  nodes/NAME.json        an external node with its Services and Checks`,
		Example: `
$ consul export cluster
Exported 12 objects to cluster.`,
	})
	return c
}

// export holds the files to write.
type export struct {
	files   map[string]string
	objects int
	notes   []string
}

// addJSON adds the file of one object.
func (e *export) addJSON(dir, name, content string) {
	e.files[dir+jsonFileName(name)] = content
	e.objects++
}

// Run implements cli.Command.
func (c *exportCommand) Run(args []string) int {
	operands, ok := c.Parse(args, 1, 1)
	if !ok {
		return 1
	}
	defer c.disconnect()
	e, err := c.collect(operands[0])
	if err == nil {
		err = c.write(operands[0], e.files)
	}
	if err != nil {
		return c.fail(err)
	}
	for _, note := range e.notes {
		c.UI.Warn(cli.Printable(note))
	}
	c.UI.Output(fmt.Sprintf("Exported %s to %s.", plural.Count(e.objects, "object"), cli.Printable(operands[0])))
	return 0
}

func (c *exportCommand) collect(dir string) (*export, error) {
	existing, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	if at := slices.IndexFunc(existing, func(e fs.DirEntry) bool { return !ignoredName().MatchString(e.Name()) }); at >= 0 {
		return nil, fmt.Errorf("%s already contains %s; export to a new or empty directory", dir, existing[at].Name())
	}
	sc, err := newScope(c.only, false)
	if err != nil {
		return nil, err
	}
	sc.exports = true
	sections := slices.DeleteFunc(allSections(), func(s section) bool { return !sc.touches(s.dir()) })
	if _, err := c.read(context.Background(), sc, sections); err != nil {
		return nil, err
	}
	e := &export{files: map[string]string{}}
	for _, s := range sections {
		s.export(e, sc)
	}
	return e, sc.checkMatched("what the token can read")
}

// incomplete exists until the last file is written. As an unknown file, it keeps -prune from deleting what a failed export lacks.
const incomplete = "EXPORT-INCOMPLETE"

func (c *exportCommand) write(dir string, files map[string]string) error {
	if err := durable.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer root.Close()
	if err := root.WriteFile(incomplete, nil, 0o600); err != nil {
		return fmt.Errorf("%s: %w", dir, err)
	}
	created := ""
	for i, name := range slices.Sorted(maps.Keys(files)) {
		c.progress().show("Writing files", i, len(files))
		if parent := path.Dir(name); parent != created {
			created, err = parent, root.MkdirAll(parent, 0o700)
		}
		if err == nil {
			err = root.WriteFile(name, []byte(files[name]), 0o600)
		}
		if err != nil {
			return fmt.Errorf("%s is incomplete: %w; empty it, and export again", dir, err)
		}
	}
	return root.Remove(incomplete)
}
