// Package envoytype builds Envoy's protobuf messages from JSON, including types that are not compiled into this binary.
//
// Envoy has about 600 proto files. Each one that is compiled in costs up to 200 KB, and users may name any of them in their
// settings. Only the xDS resource types and their common parts are therefore compiled in. The rest are loaded on demand from
// descriptors.bin, which TestDescriptors generates.
package envoytype

import (
	"bytes"
	"compress/flate"
	_ "embed"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"

	_ "google.golang.org/genproto/googleapis/rpc/status" // with the next ones, what the descriptors refer to
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"
	"google.golang.org/protobuf/types/known/anypb"
	_ "google.golang.org/protobuf/types/known/durationpb"
	_ "google.golang.org/protobuf/types/known/emptypb"
	_ "google.golang.org/protobuf/types/known/structpb"
	_ "google.golang.org/protobuf/types/known/timestamppb"
	_ "google.golang.org/protobuf/types/known/wrapperspb"
)

// Prefix is the prefix of every type URL.
const Prefix = "type.googleapis.com/"

// Read parses JSON whose "@type" field must match the message's type.
func Read(text string, into proto.Message) error {
	packed := new(anypb.Any)
	if err := options.Unmarshal([]byte(text), packed); err != nil {
		return plain(err)
	}
	if want := into.ProtoReflect().Descriptor().FullName(); packed.MessageName() != want {
		return fmt.Errorf(`invalid "@type" %q: expected %q`, packed.GetTypeUrl(), Prefix+want)
	}
	return proto.Unmarshal(packed.GetValue(), into)
}

// Fields holds a message's fields as JSON values, named as in Envoy's documentation.
type Fields = map[string]any

// Build returns a message of the named type, such as envoy.config.core.v3.Node. The encoding is deterministic.
func Build(name string, fields Fields) (*anypb.Any, error) {
	m, err := New(name)
	if err != nil {
		return nil, err
	}
	if err := Fill(m, fields); err != nil {
		return nil, err
	}
	packed := new(anypb.Any)
	return packed, anypb.MarshalFrom(packed, m, proto.MarshalOptions{Deterministic: true})
}

// New returns an empty message of a type.
func New(name string) (proto.Message, error) {
	kind, err := all.FindMessageByName(protoreflect.FullName(name))
	if err != nil {
		return nil, err
	}
	return kind.New().Interface(), nil
}

// Fill replaces a message's contents with these fields.
func Fill(m proto.Message, fields Fields) error { return FillValue(m, fields) }

// FillValue is Fill for a message whose JSON form is not an object, such as a number.
func FillValue(m proto.Message, value any) error {
	text, err := json.Marshal(value)
	if err != nil {
		return err
	}
	if err := options.Unmarshal(text, m); err != nil {
		return plain(err)
	}
	return nil
}

// Text returns a message as JSON.
func Text(m proto.Message) (string, error) {
	text, err := protojson.MarshalOptions{Resolver: all}.Marshal(m)
	return string(text), err
}

var options = protojson.UnmarshalOptions{Resolver: all}

// plain normalizes the non-breaking spaces that the protobuf library randomly puts into its errors.
func plain(err error) error {
	return errors.New(strings.ReplaceAll(err.Error(), "\u00a0", " "))
}

//go:embed descriptors.bin
var compressed []byte

// set returns descriptors.bin, an encoded FileDescriptorSet. It is never decoded as a whole, which would take many times its size.
var set = sync.OnceValue(func() []byte {
	text, err := io.ReadAll(flate.NewReader(bytes.NewReader(compressed)))
	if err != nil {
		panic("envoytype: descriptors.bin: " + err.Error()) // the package's test reads it
	}
	return text
})

// registry resolves types, preferring those that are compiled in. It loads descriptors on first use, under its lock.
type registry struct {
	mu    sync.Mutex
	files protoregistry.Files
}

var all = new(registry)

// Resolver finds the types of the messages that an Any contains.
var Resolver interface {
	protoregistry.MessageTypeResolver
	protoregistry.ExtensionTypeResolver
} = all

// FindMessageByName implements protoregistry.MessageTypeResolver.
func (r *registry) FindMessageByName(name protoreflect.FullName) (protoreflect.MessageType, error) {
	if known, err := protoregistry.GlobalTypes.FindMessageByName(name); err == nil {
		return known, nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	found, err := lazily{r}.FindDescriptorByName(name)
	if err != nil {
		return nil, err
	}
	message, ok := found.(protoreflect.MessageDescriptor)
	if !ok {
		return nil, protoregistry.NotFound
	}
	return dynamicpb.NewMessageType(message), nil
}

// FindMessageByURL implements protoregistry.MessageTypeResolver.
func (r *registry) FindMessageByURL(url string) (protoreflect.MessageType, error) {
	return r.FindMessageByName(protoreflect.FullName(url[strings.LastIndexByte(url, '/')+1:]))
}

// FindExtensionByName implements protoregistry.ExtensionTypeResolver. Envoy's types have no extensions.
func (r *registry) FindExtensionByName(protoreflect.FullName) (protoreflect.ExtensionType, error) {
	return nil, protoregistry.NotFound
}

// FindExtensionByNumber implements protoregistry.ExtensionTypeResolver.
func (r *registry) FindExtensionByNumber(protoreflect.FullName, protoreflect.FieldNumber) (protoreflect.ExtensionType, error) {
	return nil, protoregistry.NotFound
}

// lazily resolves descriptors while the registry's lock is held.
type lazily struct{ *registry }

// FindFileByPath implements protodesc.Resolver.
func (l lazily) FindFileByPath(path string) (protoreflect.FileDescriptor, error) {
	if known, err := protoregistry.GlobalFiles.FindFileByPath(path); err == nil {
		return known, nil
	}
	if known, err := l.files.FindFileByPath(path); err == nil {
		return known, nil
	}
	return l.load(func(have, _ string) bool { return have == path })
}

// FindDescriptorByName implements protodesc.Resolver.
func (l lazily) FindDescriptorByName(name protoreflect.FullName) (protoreflect.Descriptor, error) {
	for {
		if known, err := protoregistry.GlobalFiles.FindDescriptorByName(name); err == nil {
			return known, nil
		}
		if known, err := l.files.FindDescriptorByName(name); err == nil {
			return known, nil
		}
		// The name does not say which file of the package has the type.
		if _, err := l.load(func(path, in string) bool {
			_, err := l.files.FindFileByPath(path)
			return err != nil && name.Parent() == protoreflect.FullName(in)
		}); err != nil {
			return nil, err
		}
	}
}

// load loads the first matching file and its imports.
func (l lazily) load(fits func(path, in string) bool) (protoreflect.FileDescriptor, error) {
	for rest := set(); len(rest) > 0; {
		_, _, tag := protowire.ConsumeTag(rest)
		file, n := protowire.ConsumeBytes(rest[tag:])
		rest = rest[tag+n:]
		if !fits(text(file, 1), text(file, 2)) {
			continue
		}
		decoded := new(descriptorpb.FileDescriptorProto)
		if err := proto.Unmarshal(file, decoded); err != nil {
			return nil, err
		}
		described, err := protodesc.NewFile(decoded, l)
		if err != nil {
			return nil, err
		}
		return described, l.files.RegisterFile(described)
	}
	return nil, protoregistry.NotFound
}

// text returns a string field of an encoded message.
func text(message []byte, field protowire.Number) string {
	for len(message) > 0 {
		number, kind, tag := protowire.ConsumeTag(message)
		if number == field {
			value, _ := protowire.ConsumeBytes(message[tag:])
			return string(value)
		}
		message = message[tag+protowire.ConsumeFieldValue(number, kind, message[tag:]):]
	}
	return ""
}
