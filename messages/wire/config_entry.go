package wire

import (
	"errors"
	"fmt"
	"reflect"
	"slices"

	"github.com/hashicorp/consul/api"
	"github.com/hashicorp/go-msgpack/v2/codec"
)

// ConfigEntry is a setting for the service mesh: how services are reached, how
// requests are routed, which connections are allowed. The state stores entries by
// kind and name for the proxies and gateways that use them. The fields are those of
// Consul's Go client, which are also those of its servers.
type ConfigEntry = api.ConfigEntry

// NewConfigEntry returns an entry of the given kind with only its name set. It refuses kinds
// that servers of Consul do not know: such an entry in the log or in a snapshot ends them.
func NewConfigEntry(kind, name string) (ConfigEntry, error) {
	switch {
	case UnknownToConsul(kind):
		return nil, fmt.Errorf("%w: %s", ErrUnknownKind, kind)
	case kind == BoundAPIGateway:
		return NewOpaqueConfigEntry(map[string]any{"Kind": kind, "Name": name})
	}
	return api.MakeConfigEntry(kind, name)
}

// UnknownToConsul reports whether servers of Consul do not know a kind, although its Go client
// does. Earlier releases of this program have stored such entries.
func UnknownToConsul(kind string) bool {
	return kind == api.RateLimitIPConfig || kind == api.RateLimit || kind == api.InferenceGateway
}

// SetConfigEntryIndex sets the raft indexes of an entry. No other goroutine may have
// the entry yet.
func SetConfigEntryIndex(e ConfigEntry, index RaftIndex) {
	e = PlainEntry(e)
	if opaque, ok := e.(*OpaqueConfigEntry); ok {
		opaque.setIndex(index)
		return
	}
	fields := reflect.ValueOf(e).Elem()
	fields.FieldByName("CreateIndex").SetUint(index.CreateIndex)
	fields.FieldByName("ModifyIndex").SetUint(index.ModifyIndex)
}

// ConfigEntryOp is an operation on an entry.
type ConfigEntryOp string

// The operations on entries. Those that end in "cas" take effect only if the given
// ModifyIndex is the current one; 0 means that there is no entry yet.
const (
	ConfigEntryUpsert    ConfigEntryOp = "upsert"
	ConfigEntryUpsertCAS ConfigEntryOp = "upsert-cas"
	ConfigEntryDelete    ConfigEntryOp = "delete"
	ConfigEntryDeleteCAS ConfigEntryOp = "delete-cas"
	// ConfigEntryUpsertWithStatusCAS also writes the status of a gateway or route. Only
	// leaders of Consul use it: the other operations keep the status.
	ConfigEntryUpsertWithStatusCAS ConfigEntryOp = "upsert-with-status-cas"
)

// ConfigEntryRequest writes or deletes an entry. It is a log entry of type
// ConfigEntryRequestType, and also the record of an entry in a snapshot.
type ConfigEntryRequest struct {
	Op         ConfigEntryOp
	Datacenter string
	Entry      ConfigEntry
	// WithConsul selects ConsulChainRules. The leader sets it while a server of its datacenter runs Consul.
	WithConsul bool `json:"-" codec:",omitempty"`
	WriteRequest

	encoderRules ChainRules // set by decoding
}

// RequestDatacenter implements Request.
func (r *ConfigEntryRequest) RequestDatacenter() string { return r.Datacenter }

// WouldBreak stands in the error of a refused config entry, between the text that Consul has as well and the names of all that the entry
// would break.
const WouldBreak = "\nThis would break: "

// WouldBreakHeader has these names in the answer over HTTP.
const WouldBreakHeader = "X-Consul-Would-Break"

// ErrNoConfigEntry is returned when a ConfigEntryRequest contains no entry.
var ErrNoConfigEntry = errors.New("the request contains no config entry")

// MarshalBinary implements encoding.BinaryMarshaler. It writes the kind first, so
// that the reader knows the type of the entry.
func (r *ConfigEntryRequest) MarshalBinary() ([]byte, error) {
	if r.Entry == nil {
		return nil, ErrNoConfigEntry
	}
	type plain ConfigEntryRequest
	out := plain(*r)
	out.Entry = sent(r.entryWithProtocol())
	return encodeAll(r.Entry.GetKind(), &out)
}

// UnmarshalBinary implements encoding.BinaryUnmarshaler.
func (r *ConfigEntryRequest) UnmarshalBinary(data []byte) error { return r.UnmarshalRecord(data, 0) }

// UnmarshalRecord is UnmarshalBinary for a snapshot record. The limit on arrays and maps grows with the size of the data, and a
// record can be shorter than its log entry, whose indexes and status the state replaces. The record therefore gets the limit of an
// entry with maxEntry bytes.
func (r *ConfigEntryRequest) UnmarshalRecord(data []byte, maxEntry int) error {
	type plain ConfigEntryRequest
	if err := skipAllWithin(data, max(len(data), maxEntry)); err != nil {
		return err
	}
	dec := &sequence{data}
	entry, kind, err := decodeKind(dec)
	if err != nil {
		return err
	}
	if r.Entry = nil; entry != nil {
		r.Entry = &sentEntry{ConfigEntry: entry, allowance: maxEntry}
	}
	if err := dec.Decode((*plain)(r)); err != nil {
		return err
	}
	decoded, ok := r.Entry.(*sentEntry)
	if !ok { // the kind is empty, or the entry is nil
		return ErrNoConfigEntry
	}
	r.Entry, r.encoderRules = decoded.ConfigEntry, decoded.rules
	return checkKind(r.Entry, kind)
}

// ConfigEntryQuery asks for one entry, or for all entries of a kind.
type ConfigEntryQuery struct {
	Kind       string
	Name       string
	Datacenter string
	// IntentionID, or else Destination, narrows a list of service-intentions. Consul's servers and earlier releases ignore both.
	Destination, IntentionID string `codec:",omitempty"`
	QueryOptions
}

// RequestDatacenter implements Request.
func (r *ConfigEntryQuery) RequestDatacenter() string { return r.Datacenter }

// ConfigEntryResponse answers ConfigEntry.Get. Entry is nil if it does not exist.
type ConfigEntryResponse struct {
	Entry ConfigEntry
	QueryMeta
}

// MarshalBinary implements encoding.BinaryMarshaler; see ConfigEntryRequest.
func (r *ConfigEntryResponse) MarshalBinary() ([]byte, error) {
	if r.Entry == nil {
		return encodeAll("", &r.QueryMeta)
	}
	return encodeAll(r.Entry.GetKind(), sent(r.Entry), &r.QueryMeta)
}

// UnmarshalBinary implements encoding.BinaryUnmarshaler.
func (r *ConfigEntryResponse) UnmarshalBinary(data []byte) error {
	dec, err := newDecoder(data)
	if err != nil {
		return err
	}
	if r.Entry, err = decodeEntry(dec); err != nil {
		return err
	}
	return dec.Decode(&r.QueryMeta)
}

// IndexedConfigEntries answers ConfigEntry.List. All entries have the kind Kind.
type IndexedConfigEntries struct {
	Kind    string
	Entries []ConfigEntry
	QueryMeta
}

// MarshalBinary implements encoding.BinaryMarshaler. It writes the number of entries
// and their kind first, so that the reader can allocate them.
func (r *IndexedConfigEntries) MarshalBinary() ([]byte, error) {
	type plain IndexedConfigEntries
	out := plain(*r)
	out.Entries = make([]ConfigEntry, len(r.Entries))
	for i, e := range r.Entries {
		out.Entries[i] = sent(e)
	}
	return encodeAll(len(r.Entries), r.Kind, &out)
}

// UnmarshalBinary implements encoding.BinaryUnmarshaler.
func (r *IndexedConfigEntries) UnmarshalBinary(data []byte) error {
	dec, err := newDecoder(data)
	if err != nil {
		return err
	}
	var n int
	if err := dec.Decode(&n); err != nil {
		return err
	}
	if err := dec.Decode(&r.Kind); err != nil {
		return err
	}
	if n < 0 || n > len(data) { // each entry takes at least one byte
		return fmt.Errorf("%d config entries in %d bytes", n, len(data))
	}
	if n > 0 && r.Kind == "" {
		return fmt.Errorf("the message declares %d config entries without a kind", n)
	}
	r.Entries = make([]ConfigEntry, n)
	for i := range r.Entries {
		r.Entries[i] = sent(blankEntry(r.Kind))
	}
	kind := r.Kind
	type plain IndexedConfigEntries
	if err := dec.Decode((*plain)(r)); err != nil {
		return err
	}
	if r.Kind != kind || len(r.Entries) != n || slices.Contains(r.Entries, nil) {
		return fmt.Errorf("the message declares %d config entries of the kind %q, but does not contain them", n, kind)
	}
	for i, e := range r.Entries {
		r.Entries[i] = e.(*sentEntry).ConfigEntry
		if err := checkKind(r.Entries[i], kind); err != nil {
			return err
		}
	}
	return nil
}

// ConfigEntryDeleteResponse answers ConfigEntry.Delete.
type ConfigEntryDeleteResponse struct {
	Deleted bool
}

// encodeAll returns the values as msgpack, one after the other.
func encodeAll(values ...any) ([]byte, error) {
	var data []byte
	enc := codec.NewEncoderBytes(&data, Handle)
	for _, v := range values {
		if err := enc.Encode(v); err != nil {
			return nil, err
		}
	}
	return data, nil
}

// newDecoder returns a decoder for a sequence of values, after skipAll has checked
// their sizes.
func newDecoder(data []byte) (*sequence, error) {
	if err := skipAll(data); err != nil {
		return nil, err
	}
	return &sequence{data}, nil
}

// decodeKind reads a kind and returns an empty entry of that kind to decode into, or
// nil if the kind is empty.
func decodeKind(dec *sequence) (e ConfigEntry, kind string, err error) {
	if err := dec.Decode(&kind); err != nil || kind == "" {
		return nil, "", err
	}
	return blankEntry(kind), kind, nil
}

// decodeEntry reads a kind and an entry of that kind. It returns nil if the kind is empty.
func decodeEntry(dec *sequence) (ConfigEntry, error) {
	blank, kind, err := decodeKind(dec)
	if blank == nil || err != nil {
		return nil, err
	}
	e := &sentEntry{ConfigEntry: blank}
	if err := dec.Decode(e); err != nil {
		return nil, err
	}
	return e.ConfigEntry, checkKind(e.ConfigEntry, kind)
}

// blankEntry returns an entry to decode into. Its kind may be unknown.
func blankEntry(kind string) ConfigEntry {
	e, err := NewConfigEntry(kind, "")
	if err != nil {
		return &OpaqueConfigEntry{}
	}
	return e
}

// checkKind returns an error unless an entry has the kind with which it was sent.
// Otherwise its ACL rules would be checked for one kind, and it would be stored as
// another.
func checkKind(e ConfigEntry, kind string) error {
	if e == nil {
		return ErrNoConfigEntry
	}
	if e.GetKind() != kind {
		return fmt.Errorf("a config entry was sent with the kind %q but contains the kind %q", kind, e.GetKind())
	}
	return nil
}
