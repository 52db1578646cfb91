package apply

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/actor-consul/consul/actors/lib/util/textfile"
	"github.com/actor-consul/consul/cmd/consul/cli"
	"github.com/actor-consul/consul/cmd/consul/command/snapshot"
	"github.com/actor-consul/consul/messages/wire"
)

// loadSource reads a directory or a snapshot, and returns the sections in which it manages something.
func loadSource(source string, opener *snapshot.Opener, sc *scope, progress *progressUI) ([]section, error) {
	info, err := os.Stat(source)
	sections := allSections()
	switch {
	case err == nil && info.IsDir():
		err = loadDirectory(source, sections, sc, progress)
	case err == nil || source == cli.StandardStream:
		err = loadSnapshot(source, opener, sections, sc)
	case errors.Is(err, fs.ErrNotExist):
		err = fmt.Errorf("%s does not exist; pass a directory from `consul export`, or a snapshot", source)
	}
	if err == nil {
		err = sc.checkMatched(source)
	}
	if sections = slices.DeleteFunc(sections, section.isEmpty); err == nil && len(sections) == 0 {
		err = fmt.Errorf("%s has no objects; check the path, or create the files with `consul export`", source)
	}
	return sections, err
}

func loadSnapshot(path string, opener *snapshot.Opener, sections []section, sc *scope) error {
	var types []wire.MessageType
	for _, s := range sections {
		if sc.touches(s.dir()) {
			types = append(types, s.records()...)
		}
	}
	view, err := opener.View(path, types)
	if err != nil {
		return fmt.Errorf("%s is not a directory, and cannot be read as a snapshot: %w", path, err)
	}
	var all problems
	for _, s := range sections {
		all.add(s.restore(&file{name: path}, view, sc))
	}
	return all.err()
}

// loadDirectory reads the selected files. It follows no link out of the directory: a CI job must not publish its machine's files.
func loadDirectory(dir string, sections []section, sc *scope, progress *progressUI) error {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer root.Close()
	var all problems
	files, keys := 0, sectionOf(sections, keysDir).(*keySection)
	err = fs.WalkDir(root.FS(), ".", func(path string, entry fs.DirEntry, err error) error {
		f, s := &file{root: root, path: path, name: filepath.Join(dir, filepath.FromSlash(path))}, sectionOf(sections, path+"/")
		switch {
		case !utf8.ValidString(path):
			all.add(f.fail(errors.New("the name is not valid UTF-8; rename the file")))
		case err != nil || path == ".":
			return err
		case ignoredName().MatchString(entry.Name()):
			keys.ignored[path] = true
		case path == incomplete:
			all.add(f.fail(errors.New("the export was interrupted; empty the directory, and export again")))
		case s == nil || !entry.IsDir() && path+"/" == s.dir():
			all.add(f.fail(errors.New("unknown file; " + layoutHint + ", so keep other files outside this directory")))
		case !sc.touches(s.dir()):
		case entry.IsDir():
			if sc.prune && (sc.touches(path+"/") || s.dir() == entriesDir && selectsByKind(sc)) && isMissingSubmodule(f.name) {
				all.add(f.fail(errors.New("this submodule is not checked out, so -prune would delete its objects; run `git submodule update --init`")))
			} else if s == keys {
				all.add(f.fail(keys.loadDirectory(f, sc)))
			}
			return nil
		default:
			files++
			progress.show("Reading files", files, 0)
			all.add(f.fail(s.load(f, sc)))
		}
		if entry.IsDir() {
			return fs.SkipDir
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("%s: %w", dir, err)
	}
	return all.err()
}

// isMissingSubmodule reports whether a directory is empty, and a .gitmodules file above it has its path.
func isMissingSubmodule(dir string) bool {
	in, err := os.Open(dir)
	if err != nil {
		return false
	}
	defer in.Close()
	if names, _ := in.Readdirnames(1); len(names) > 0 {
		return false
	}
	dir, _ = filepath.Abs(dir)
	dir, _ = filepath.EvalSymlinks(dir)
	for path := ""; dir != filepath.Dir(dir); {
		dir, path = filepath.Dir(dir), strings.TrimSuffix(filepath.Base(dir)+"/"+path, "/")
		modules, _ := textfile.Read(filepath.Join(dir, ".gitmodules"))
		if listed, _ := regexp.Match(`(?m)^\s*path\s*=\s*"?`+regexp.QuoteMeta(path)+`"?\s*$`, modules); listed {
			return true
		}
	}
	return false
}

// maxProblems limits the errors that one run prints.
const maxProblems = 20

// problems collects errors, so that one run reports them all.
type problems []error

func (p *problems) add(err error) {
	if err != nil {
		*p = append(*p, err)
	}
}

func (p problems) err() error {
	if more := len(p) - maxProblems; more > 0 {
		return fmt.Errorf("%w\nand %d more errors", errors.Join(p[:maxProblems]...), more)
	}
	return errors.Join(p...)
}

// nameIn returns the name that a file's path gives its object, if it is in a directory and has an extension.
func nameIn(dir, path, extension string) (name string, ok bool) {
	name, inDir := strings.CutPrefix(path, dir)
	name, hasExtension := strings.CutSuffix(name, extension)
	return name, inDir && hasExtension
}
