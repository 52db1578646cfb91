package wire

import (
	"bytes"
	"strings"
	"testing"

	"github.com/hashicorp/consul/api"
)

// mapInString returns a string whose type byte and length the library reads as the start of a map with 90 entries.
func mapInString() []byte {
	content := append([]byte{'v'}, bytes.Repeat([]byte("\xa1k\xa1v"), 89)...) // the length's two bytes are an empty key and "v"
	return append([]byte{0xda, 0xa0, 0xa1}, append(content, make([]byte, 0xa0a1-len(content))...)...)
}

type embeddedMeta struct{ Meta map[string]string }

func TestMapsAreCheckedAtEveryPosition(t *testing.T) {
	type target struct {
		First map[string]string
		embeddedMeta
		Tagged map[string]string `codec:"other"`
		List   []*embeddedMeta
		Nested map[string]map[string]string
	}
	for position, prefix := range map[string]string{
		"field":            "\x81\xa5First",
		"name as bytes":    "\x81\xc4\x05First",
		"struct as array":  "\x91",
		"embedded field":   "\x81\xa4Meta",
		"tagged field":     "\x81\xa5other",
		"slice element":    "\x81\xa4List\x91\x81\xa4Meta",
		"slice as map":     "\x81\xa4List\x81\xc0\x81\xa4Meta",
		"value of a map":   "\x81\xa6Nested\x81\xa1k",
		"after an unknown": "\x82\xa1?\x91\xa1x\xa5First",
	} {
		t.Run(position, func(t *testing.T) {
			for _, valid := range []string{"\xc0", "\x80", "\x81\xa1k\xa1v", "\xde\x00\x01\xa1k\xa1v"} {
				if err := Decode([]byte(prefix+valid), 1<<20, new(target)); err != nil {
					t.Errorf("%q: %v", valid, err)
				}
			}
			wantNotAMap(t, Decode(append([]byte(prefix), mapInString()...), 1<<20, new(target)))
		})
	}
}

func TestMapsAreCheckedInRequests(t *testing.T) {
	wantNotAMap(t, Decode(append([]byte("\x81\xa8NodeMeta"), mapInString()...), 1<<20, new(RegisterRequest)))

	entry := append([]byte("\xb0"+api.ServiceDefaults+"\x81\xa5Entry\x81\xa4Meta"), mapInString()...)
	wantNotAMap(t, new(ConfigEntryRequest).UnmarshalBinary(entry))
}

func TestFieldNamesMustBeStrings(t *testing.T) {
	nameAsNumbers := append([]byte("\x81\x94Meta"), mapInString()...) // the library would read the array as "Meta"
	if err := Decode(nameAsNumbers, 1<<20, new(embeddedMeta)); err == nil || !strings.Contains(err.Error(), "expected a field name") {
		t.Errorf("got %v, want an error about the field name", err)
	}
}

func wantNotAMap(t *testing.T, err error) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), "expected a map") {
		t.Errorf("got %v, want an error about the map", err)
	}
}
