package apply

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/actors/lib/util/textfile"
	"github.com/actor-consul/consul/cmd/consul/command/kv"
	"github.com/actor-consul/consul/messages/wire"
)

// keySection handles kv/.
type keySection struct {
	sides[*api.KVPair]
	managed map[string]bool // the first-level prefixes that the source has, such as "shop/"
	ignored map[string]bool // the paths of the files that look like an editor's
}

type keyObject = object[*api.KVPair]

func newKey(pair *api.KVPair) *keyObject {
	o := &keyObject{value: pair, path: keysDir + pair.Key, content: strconv.FormatUint(pair.Flags, 10) + " " + string(pair.Value), index: pair.ModifyIndex}
	if isSemaphore(pair) {
		o.kept = "it belongs to a semaphore"
	} else if pair.Session != "" {
		o.kept = "it is locked"
	}
	return o
}

// isSemaphore reports whether a key belongs to a semaphore. The key that lists its holders has no lock, but changing it evicts them.
func isSemaphore(pair *api.KVPair) bool { return pair.Flags == api.SemaphoreFlagValue }

func showKey(o *keyObject) string {
	text := string(o.value.Value)
	if !utf8.ValidString(text) || strings.ContainsRune(text, 0) {
		text = fmt.Sprintf("(%d bytes of binary data, SHA-256 %x)", len(text), sha256.Sum256(o.value.Value))
	}
	if o.value.Flags != 0 {
		text = fmt.Sprintf("(flags %d)\n%s", o.value.Flags, text)
	}
	return text
}

// firstLevel returns the first-level prefix of a key, or "" if it has no slash.
func firstLevel(key string) string { return key[:strings.Index(key, "/")+1] }

// importPrefix returns the prefix of the keys in a file, if that has the format of `consul kv import`.
func importPrefix(path string) (prefix string, ok bool) {
	for _, extension := range []string{".kv.json", ".kv.yaml", ".kv.yml"} {
		if prefix, ok = nameIn(keysDir, path, extension); ok && prefix != "" {
			return strings.TrimSuffix(prefix, "/") + "/", true
		} else if ok {
			return "", true
		}
	}
	return "", false
}

func (s *keySection) dir() string                 { return keysDir }
func (s *keySection) records() []wire.MessageType { return []wire.MessageType{wire.KVSRequestType} }
func (s *keySection) isEmpty() bool               { return s.sides.isEmpty() && len(s.managed) == 0 }

// isIgnored reports whether the source has an ignored file or directory on a key's path.
func (s *keySection) isIgnored(key string) bool {
	for path := range pathsOf(key) {
		if s.ignored[keysDir+strings.TrimSuffix(path, "/")] {
			return true
		}
	}
	return false
}

func (s *keySection) manage(key string) {
	if prefix := firstLevel(key); prefix != "" {
		s.managed[prefix] = true
	}
}

func (s *keySection) offer(pair *api.KVPair, f *file, sc *scope) error {
	o := newKey(pair)
	if !sc.selects(o.path, f.path) {
		return nil
	}
	if !utf8.ValidString(pair.Key) {
		return fmt.Errorf("the key %+q is not valid UTF-8, so the API cannot list it; select other keys with -only", pair.Key)
	}
	if isSemaphore(pair) {
		return fmt.Errorf("the key %q belongs to a semaphore; remove it from the file", pair.Key)
	}
	s.manage(pair.Key)
	return s.source.declare(o, f)
}

// loadDirectory handles a first-level directory without keys. Git does not store an empty directory, so only a .gitkeep in it lets
// -prune delete its keys.
func (s *keySection) loadDirectory(f *file, sc *scope) error {
	prefix := strings.TrimPrefix(f.path+"/", keysDir)
	if !sc.prune || prefix == "" || prefix != firstLevel(prefix) || !sc.has(f.path+"/") {
		return nil
	}
	entries, err := fs.ReadDir(f.root.FS(), f.path)
	if slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return e.Name() == ".gitkeep" }) && sc.selects(f.path+"/") {
		s.manage(prefix)
	} else if err == nil && len(entries) == 0 {
		return errors.New("the directory is empty; add a .gitkeep file to delete all of its keys, or remove the directory to keep them")
	}
	return err
}

func (s *keySection) load(f *file, sc *scope) error {
	prefix, isImport := importPrefix(f.path)
	if isImport && !sc.touches(keysDir+prefix) || !isImport && !sc.has(f.path) {
		return nil
	}
	data, err := f.read()
	if err != nil {
		return err
	}
	if !isImport {
		return s.offer(&api.KVPair{Key: strings.TrimPrefix(f.path, keysDir), Value: data}, f, sc)
	}
	if data, err = textfile.Decode(data); err != nil {
		return err
	}
	pairs, err := kv.Parse(data, prefix)
	if errors.Is(err, kv.ErrNoTree) {
		return errors.New("the file has no object with keys; write {} if there are none")
	}
	for i := 0; i < len(pairs) && err == nil; i++ {
		err = s.offer(pairs[i], f, sc)
	}
	if prefix != "" && sc.selects(keysDir+prefix) {
		s.manage(prefix)
	}
	return err
}

func (s *keySection) restore(f *file, view *state.View, sc *scope) error {
	_, entries := view.KVSList(nil, "")
	for _, e := range entries {
		pair := &api.KVPair{Key: e.Key, Flags: e.Flags, Value: e.Value}
		if isSemaphore(pair) {
			continue
		}
		if err := s.offer(pair, f, sc); err != nil {
			return f.fail(err)
		}
	}
	return nil
}

func (s *keySection) plan(_ context.Context, p *plan) error {
	for _, was := range s.cluster.sorted() {
		switch next := s.source.get(was.path); {
		case next == nil && s.isIgnored(was.value.Key):
			was.kept = "its file is ignored, so put it into a .kv.json file"
		case next == nil || was.kept == "" || next.content == was.content:
		case next.file.isSnapshot() || isSemaphore(was.value):
			p.notes = append(p.notes, fmt.Sprintf("Keeping %s: %s", was.path, was.kept))
			next.content = was.content
		default:
			p.notes = append(p.notes, fmt.Sprintf("%s is locked, and its holder may have written its value", was.path))
		}
	}
	changes := s.compare(p, func(o *keyObject) bool { return s.managed[firstLevel(o.value.Key)] && p.has(o.path) }, showKey)
	slices.SortStableFunc(changes, deletionsLast)
	pairs := make([]*api.KVPair, len(changes))
	for i, c := range changes {
		pairs[i] = cmp.Or(valueOf(c.next), &api.KVPair{Key: c.object().value.Key})
	}
	for batch := range kv.Batches(pairs) {
		some := changes[:len(batch)]
		changes = changes[len(batch):]
		p.steps = append(p.steps, rehearsed(writesOf(some), func(ctx context.Context, rehearsal bool) error { return writeKeys(ctx, p.cluster, some, rehearsal) }))
	}
	return nil
}

// writeKeys makes all changes or none.
func writeKeys(ctx context.Context, c *cluster, changes []change[*api.KVPair], rehearsal bool) error {
	if next := changes[0].next; len(changes) == 1 && next != nil && kv.FitsInURL(next.value.Key) { // the value may be too large for a transaction
		pair := &api.KVPair{Key: next.value.Key, Flags: next.value.Flags, Value: next.value.Value, ModifyIndex: indexFor(changes[0].was, rehearsal)}
		written, _, err := c.KV().CAS(pair, writeOptions(ctx, ""))
		return next.fail(casError(written || rehearsal, err))
	}
	ops := make(api.TxnOps, len(changes))
	for i, change := range changes {
		op := &api.KVTxnOp{Verb: api.KVDeleteCAS, Key: change.object().value.Key, Index: indexFor(change.was, rehearsal)}
		if change.next != nil {
			op.Verb, op.Flags, op.Value = api.KVCAS, change.next.value.Flags, change.next.value.Value
		}
		ops[i] = &api.TxnOp{KV: op}
	}
	_, err := transact(ctx, c, ops, rehearsal, func(i int, err error) error { return changes[i].object().fail(err) })
	return err
}
