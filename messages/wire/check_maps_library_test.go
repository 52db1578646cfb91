package wire

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/consul/api"
	"github.com/hashicorp/go-msgpack/v2/codec"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/tier"
)

type (
	Labels     map[string]string
	Inlined    struct{ A Labels }
	Pointed    struct{ B Labels }
	Renamed    struct{ C Labels }
	unreadable struct{ D int }
	unnamed    struct{ E int }

	selfDecoded   map[string]string
	binaryDecoded map[string]string
	onlyMarshaled map[string]string // the library ignores a marshaler without its counterpart
)

func (selfDecoded) CodecEncodeSelf(e *codec.Encoder)  { e.MustEncode(1) }
func (*selfDecoded) CodecDecodeSelf(d *codec.Decoder) { d.MustDecode(new(any)) }
func (binaryDecoded) MarshalBinary() ([]byte, error)  { return []byte{1}, nil }
func (*binaryDecoded) UnmarshalBinary([]byte) error   { return nil }
func (onlyMarshaled) MarshalBinary() ([]byte, error)  { return []byte{1}, nil }

// fieldRules has a field for each of the library's rules. Ignored fields come first: counting one shifts the others in an array.
type fieldRules struct {
	_       int
	Ignored int `codec:"-"`
	Func    func()
	Complex complex64
	*unreadable
	unnamed `codec:"unnamed"`

	Dash   Labels `codec:"-,"`
	Tagged Labels `codec:"tag,omitempty"`
	JSON   Labels `json:"json"`
	Number int
	Labels
	embeddedMeta
	Inlined `codec:",omitempty"`
	*Pointed
	Renamed `codec:"renamed"`
	Twice   **Labels
	Array   [2]Labels
	Keyed   map[ServiceName]*Inlined
	Untyped map[string]any
	Self    selfDecoded
	Binary  binaryDecoded
	Half    onlyMarshaled
}

// shadowing hides an earlier map, a later map and a number.
type shadowing struct {
	Inlined
	A, B int
	*Pointed
	RaftIndex
	CreateIndex Labels
}

func checkedTypes() []reflect.Type {
	types := append(slices.Clone(planned), reflect.TypeOf(fieldRules{unreadable: nil, unnamed: unnamed{}}), reflect.TypeFor[shadowing]())
	logged := entries()
	for _, t := range slices.Sorted(maps.Keys(logged)) {
		if typ := reflect.TypeOf(logged[t]).Elem(); !slices.Contains(types, typ) && t != ConfigEntryRequestType {
			types = append(types, typ)
		}
	}
	for _, kind := range []string{
		api.ServiceDefaults, api.ProxyDefaults, api.ServiceRouter, api.ServiceSplitter, api.ServiceResolver, api.IngressGateway,
		api.TerminatingGateway, api.ServiceIntentions, api.MeshConfig, api.ExportedServices, api.APIGateway, api.HTTPRoute, api.JWTProvider,
	} {
		types = append(types, reflect.TypeOf(blankEntry(kind)).Elem())
	}
	return types
}

// replaceAt replaces the nested value at an offset. With repeat, one of the maps around it may also keep its original entry.
func replaceAt(r *rand.Rand, value []byte, offset int, with string, repeat bool) []byte {
	if offset == 0 {
		return []byte(with)
	}
	e, _ := ParseElement(value)
	children, isMap, _ := elementsOf(value)
	i := 0
	for offset -= e.Header; offset >= len(children[i]); i++ {
		offset -= len(children[i])
	}
	header := value[:e.Header]
	if repeat && isMap && i%2 == 1 && r.IntN(2) == 0 {
		children, i, repeat = append(children, children[i-1], children[i]), len(children)+1, false
		header = appendLength(nil, tagSmallMap, 16, tagMap16, len(children)/2)
	}
	children[i] = replaceAt(r, children[i], offset, with, repeat)
	return slices.Concat(header, []byte(slices.Concat(children...)))
}

// compareWithLibrary fails unless CheckMaps and the library expect maps at the same places, and agree where the value ends.
func compareWithLibrary(t *testing.T, typ reflect.Type, data []byte) (wantsMap bool) {
	t.Helper()
	out := reflect.New(typ).Interface()
	ours := CheckMaps(data, out)
	dec := codec.NewDecoderBytes(slices.Concat(data, bytes.Repeat([]byte{tagNil}, 4)), Handle)
	theirs := dec.Decode(out)
	wantsMap = strings.Contains(fmt.Sprint(theirs), "cannot read container length")
	missed := ours == nil && (wantsMap || dec.NumBytesRead() > len(data))
	if tooStrict := theirs == nil && strings.Contains(fmt.Sprint(ours), "expected a map"); missed || tooStrict {
		t.Fatalf("%s: %.300q\nCheckMaps: %v\nthe library, after %d of %d bytes: %v", typ, data, ours, dec.NumBytesRead(), len(data), theirs)
	}
	return wantsMap
}

// TestCheckMapsAgreesWithLibrary replaces parts of random values. The library reveals where it expects a map, because the number 1 is
// among the few values that it rejects there.
func TestCheckMapsAgreesWithLibrary(t *testing.T) {
	asArrays, found := newHandle(), 0
	asArrays.StructToArray = true
	for i, typ := range checkedTypes() {
		r := rand.New(rand.NewPCG(2, uint64(i)))
		for _, handle := range slices.Repeat([]*codec.MsgpackHandle{Handle, asArrays}, tier.Size(2, 8)) {
			var data []byte
			v := reflect.New(typ)
			fill(r, v.Elem(), 2)
			codec.NewEncoderBytes(&data, handle).MustEncode(v.Interface())
			if err := CheckMaps(data, v); handle == asArrays && strings.HasSuffix(fmt.Sprint(err), "got an array") {
				continue // CheckMaps is stricter for structs with shadowed fields
			} else if err != nil {
				t.Fatalf("%s: a valid value is rejected: %v", typ, err)
			}
			for at := 0; at < len(data); {
				e, _ := ParseElement(data[at:])
				if e.Kind == MapElement && r.IntN(len(data)) < 2000 || r.IntN(len(data)) < 100 {
					if compareWithLibrary(t, typ, replaceAt(r, data, at, "\x01", false)) {
						found++
					}
					compareWithLibrary(t, typ, replaceAt(r, data, at, "\x01", true))
					compareWithLibrary(t, typ, replaceAt(r, data, at, "\xc7\x00\x01", false)) // an extension without data
				}
				at += int(e.size())
			}
		}
	}
	if found < tier.Size(25, 100) {
		t.Errorf("the library expected a map only %d times; check whether its error message has changed", found)
	}
}

// The library searches for a field name in one string that joins all names, so a name that spans two fields matches the second.
func TestFieldNameThatSpansTwoFields(t *testing.T) {
	second := strings.Repeat("B", 60)
	typ := reflect.StructOf([]reflect.StructField{{Name: "A", Type: reflect.TypeFor[int]()}, {Name: second, Type: reflect.TypeFor[Labels]()}})
	if !compareWithLibrary(t, typ, append(appendText([]byte{tagSmallMap + 1}, "A\xff\x00\x00\xc0"+second), 1)) {
		t.Error("the library no longer matches this name")
	}
}
