package event

import (
	"errors"
	"fmt"
	"regexp"
	"slices"

	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/hashicorp/go-uuid"

	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

const (
	// ringSize is how many events are kept, as many as Consul keeps.
	ringSize = 256
	// version is the version of the encoding.
	version = 1
)

// ring holds the newest events, the oldest first. Its slice is published, so it is only
// appended to.
type ring struct{ events []messages.UserEvent }

// add returns a ring with one more event, and without the oldest one if the ring was
// full.
func (r ring) add(e messages.UserEvent) ring {
	return ring{append(r.events[max(0, len(r.events)-ringSize+1):], e)}
}

// handle has the msgpack settings of Consul's user events: structs are maps, and the
// newer format, which distinguishes strings from bytes.
var handle = newHandle()

func newHandle() *codec.MsgpackHandle {
	h := &codec.MsgpackHandle{WriteExt: true}
	h.RawToString = true
	h.TypeInfos = codec.NewTypeInfos([]string{"codec"})
	h.MaxDepth = 16
	return h
}

func encode(e *messages.UserEvent) ([]byte, error) {
	var payload []byte
	err := codec.NewEncoderBytes(&payload, handle).Encode(e)
	return payload, err
}

// decode reads an event from the pool. Any member can send one, so it may be invalid.
func decode(payload []byte) (messages.UserEvent, error) {
	var e messages.UserEvent
	if err := wire.CheckMaps(payload, &e); err != nil {
		return e, err
	}
	if err := codec.NewDecoderBytes(payload, handle).Decode(&e); err != nil {
		return e, err
	}
	if _, err := uuid.ParseUUID(e.ID); err != nil {
		return e, fmt.Errorf("the event ID %.64q is not a UUID", e.ID)
	}
	return e, nil
}

// check validates an event that is about to be fired. The error texts are Consul's.
func check(e *messages.UserEvent) error {
	if e.Name == "" {
		return errors.New("User event missing name")
	}
	if e.TagFilter != "" && e.ServiceFilter == "" {
		return errors.New("Cannot provide tag filter without service filter")
	}
	_, err := compile(e)
	return err
}

// filters holds the compiled regular expressions of an event. nil matches everything.
type filters struct{ node, service, tag *regexp.Regexp }

func compile(e *messages.UserEvent) (filters, error) {
	var f filters
	if err := wire.ValidatePatterns(e.NodeFilter, e.ServiceFilter, e.TagFilter); err != nil {
		return f, fmt.Errorf("Invalid filter: %w", err)
	}
	for _, c := range []struct {
		what, text string
		into       **regexp.Regexp
	}{{"node", e.NodeFilter, &f.node}, {"service", e.ServiceFilter, &f.service}, {"tag", e.TagFilter, &f.tag}} {
		if c.text == "" {
			continue
		}
		re, err := regexp.Compile(c.text)
		if err != nil {
			return f, fmt.Errorf("Invalid %s filter: %w", c.what, err)
		}
		*c.into = re
	}
	return f, nil
}

// matches reports whether an event is for the given node with the given services.
func matches(e *messages.UserEvent, node string, local *messages.LocalView) (bool, error) {
	f, err := compile(e)
	if err != nil {
		return false, err
	}
	if f.node != nil && !f.node.MatchString(node) {
		return false, nil
	}
	if f.service == nil {
		return true, nil
	}
	if local == nil {
		return false, nil
	}
	for _, s := range local.Services.All() {
		named := f.service.MatchString(s.Service) || f.service.MatchString(s.ID) // Consul documents the name, but matches the ID
		if named && (f.tag == nil || slices.ContainsFunc(s.Tags, f.tag.MatchString)) {
			return true, nil
		}
	}
	return false, nil
}
