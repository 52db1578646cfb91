package apply

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"reflect"
	"slices"
	"strings"
	"syscall"

	"github.com/actor-consul/consul/actors/lib/rules/unknownfield"
	"github.com/actor-consul/consul/cmd/consul/command/kv"
	"github.com/actor-consul/consul/cmd/consul/config"
	"github.com/actor-consul/consul/messages/keyname"
	"github.com/actor-consul/consul/messages/lazyregexp"
	"github.com/actor-consul/consul/messages/wire"
)

// file is a file of the source, or a snapshot.
type file struct {
	root  *os.Root
	path  string        // in the layout; empty for a snapshot
	name  string        // for messages
	terms []config.Term // set by parse
}

func (f *file) isSnapshot() bool { return f.root == nil }

func (f *file) read() ([]byte, error) {
	in, err := f.root.OpenFile(f.path, os.O_RDONLY|syscall.O_NONBLOCK, 0) // a named pipe must not block
	if failed, ok := errors.AsType[*os.PathError](err); ok {
		return nil, fmt.Errorf("cannot open the file: %w", failed.Err)
	} else if err != nil {
		return nil, err
	}
	defer in.Close()
	switch info, err := in.Stat(); {
	case err != nil:
		return nil, err
	case !info.Mode().IsRegular():
		return nil, errors.New("not a regular file; replace it with a copy of its target")
	case info.Size() > kv.MaxImport:
		return nil, fmt.Errorf("the file is larger than %d MiB; split it", kv.MaxImport>>20)
	}
	return io.ReadAll(in)
}

// parse reads one object in HCL or JSON.
func (f *file) parse() (raw map[string]any, err error) {
	data, err := f.read()
	if err == nil {
		raw, f.terms, err = config.ParseOutlined(f.name, data)
	}
	if err == nil && len(raw) == 0 {
		err = errors.New("the file is empty; delete it, or describe an object in it")
	}
	return raw, err
}

// decode reads one object in the API's JSON. Any field that would be dropped is an error.
func decode[T any](f *file, into *T) error {
	raw, err := f.parse()
	if err != nil {
		return err
	}
	text, err := json.Marshal(raw)
	if err != nil {
		return err
	}
	if err := json.Unmarshal(text, into); err != nil {
		if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
			return fmt.Errorf("%q has the wrong type: found %s, want %s", wrong.Field, wrong.Value, jsonType(wrong.Type))
		}
		return err
	}
	if unknown := slices.DeleteFunc(unknownfield.Find(text, reflect.TypeOf(into)), (*unknownfield.Field).Harmless); len(unknown) > 0 {
		return unknown[0]
	}
	return wire.CheckTenancy(into)
}

func jsonType(t reflect.Type) string {
	switch t.Kind() {
	case reflect.Struct, reflect.Map:
		return "object"
	case reflect.Slice:
		return "array"
	default:
		return t.Kind().String()
	}
}

// fail returns an error with the file's name and line. It returns nil for nil.
func (f *file) fail(err error) error {
	if _, located := errors.AsType[*config.Problem](err); located || err == nil {
		return err
	}
	return fmt.Errorf("%s: %w", f.locate(err, ""), err)
}

var (
	quotedText = lazyregexp.New(`"([^"]+)"|'([^']+)'`)
	fieldName  = lazyregexp.New(`[A-Z]\w+`)
)

// locate returns the file's name, with the line that an error is most likely about. The servers' rules know no lines, but their messages
// quote a value or name a field. own is the object's name, which many messages quote.
func (f *file) locate(err error, own string) string {
	if len(f.terms) == 0 {
		return f.name
	}
	var words []string
	for _, match := range quotedText().FindAllStringSubmatch(err.Error(), -1) {
		quoted := match[1] + match[2]
		words = append(words, quoted, quoted[strings.LastIndex(quoted, ".")+1:])
	}
	fields := fieldName().FindAllString(err.Error(), -1)
	slices.Reverse(fields) // the last part of a path is the most specific
	for _, word := range append(words, fields...) {
		at := slices.IndexFunc(f.terms, func(t config.Term) bool { return keyname.Fold(t.Text) == keyname.Fold(word) })
		if at >= 0 && word != own {
			return fmt.Sprintf("%s:%d", f.name, f.terms[at].Line)
		}
	}
	return fmt.Sprintf("%s:%d", f.name, f.terms[0].Line)
}
