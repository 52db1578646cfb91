package apply

import (
	"iter"
	"slices"
	"strings"

	"github.com/actor-consul/consul/actors/lib/util/plural"
	"github.com/actor-consul/consul/cmd/consul/cli"
	"github.com/actor-consul/consul/messages/kvexport"
)

// maxKeyPath is the length of the longest key that gets its own file. Windows limits a whole path to 260 characters.
const maxKeyPath = 150

// export writes each key to its own file if it can. The others go into a .kv.json for their first-level prefix, or into kv/.kv.json.
func (s *keySection) export(e *export, sc *scope) {
	keys := slices.DeleteFunc(s.cluster.sorted(), func(o *keyObject) bool { return isSemaphore(o.value) || !sc.selects(o.path) })
	names := keyNames{spellings: map[string]string{}, ambiguous: map[string]bool{}}
	for _, o := range keys {
		names.add(o.value.Key)
	}
	imports, locked := map[string][]kvexport.Entry{}, 0
	for _, o := range keys {
		key, prefix := o.value.Key, firstLevel(o.value.Key)
		if o.kept != "" {
			locked++
		}
		if o.value.Flags == 0 && len(key) <= maxKeyPath && !strings.HasSuffix(key, "/") && names.fit(key) {
			e.files[o.path] = string(o.value.Value)
			continue
		}
		if key == prefix || !names.fit(prefix) {
			prefix = ""
		}
		name := keysDir + strings.TrimSuffix(prefix, "/") + ".kv.json"
		imports[name] = append(imports[name], kvexport.Entry{Key: key[len(prefix):], Flags: o.value.Flags, Value: append([]byte{}, o.value.Value...)})
	}
	for name, entries := range imports {
		e.files[name] = cli.ToJSON(entries) + "\n"
	}
	e.objects += len(keys)
	if locked > 0 {
		e.notes = append(e.notes, "Exported "+plural.Count(locked, "locked key")+" without the lock. Delete the files of keys that applications write.")
	}
}

// keyNames finds the keys that would collide in a file system, because they differ only in case, or are also a directory.
type keyNames struct {
	spellings map[string]string // by the lower-case path; a directory ends in a slash
	ambiguous map[string]bool
}

// pathsOf yields a key's directories, with their slashes, and the key.
func pathsOf(key string) iter.Seq2[string, string] {
	return func(yield func(path, name string) bool) {
		end := 0
		for segment := range strings.SplitAfterSeq(key, "/") {
			if end += len(segment); segment == "" || !yield(key[:end], strings.TrimSuffix(segment, "/")) {
				return
			}
		}
	}
}

func (n keyNames) add(key string) {
	for path := range pathsOf(key) {
		lower := strings.ToLower(path)
		if first, seen := n.spellings[lower]; seen && first != path {
			n.ambiguous[lower] = true
		}
		n.spellings[lower] = path
	}
}

// fit reports whether a key can be a file, or a prefix a directory.
func (n keyNames) fit(key string) bool {
	for path, name := range pathsOf(key) {
		lower := strings.ToLower(path)
		_, isImport := importPrefix(keysDir + strings.ToLower(name))
		if isImport || !isPortable(name) || n.ambiguous[lower] || n.spellings[lower+"/"] != "" {
			return false
		}
	}
	return true
}
