package subscribe

import (
	"encoding/hex"
	"reflect"
	"strings"
	"testing"
)

// TestRequest decodes requests from bytes. The tag of field n is 8n, or 8n+2 with a length.
func TestRequest(t *testing.T) {
	const (
		health = "0801" // Topic
		token  = "1a0174"
		index  = "20ac02" // 300
		dc     = "2a03646332"
		old    = "12016b" + "3a012a" + "420172"                         // Key, Partition, PeerName
		named  = "520e" + "0a03776562" + "12012a" + "1a012a" + "220172" // NamedSubject
		all    = "4801"                                                 // WildcardSubject
		notAll = "4800"
	)
	for _, tt := range []struct {
		name, hex string
		want      Request
	}{
		{"named", health + named, Request{Topic: ServiceHealth, Key: "web", PeerName: "r"}},
		{"everything", "0802" + token + index + dc + named, Request{Topic: ServiceHealthConnect, Key: "web", PeerName: "r", Token: "t", Index: 300, Datacenter: "dc2"}},
		{"before_1.14", health + old, Request{Topic: ServiceHealth, Key: "k", PeerName: "r"}},
		{"both", health + old + named, Request{Topic: ServiceHealth, Key: "web", PeerName: "r"}},
		{"wildcard", "0807" + all, Request{Topic: ServiceList, Wildcard: true}},
		{"wildcard_after_named", "0807" + named + all, Request{Topic: ServiceList, Wildcard: true}},
		{"named_after_wildcard", health + all + named, Request{Topic: ServiceHealth, Key: "web", PeerName: "r"}},
		{"named_in_two_fields", health + "52050a03776562" + "5203220172", Request{Topic: ServiceHealth, Key: "web", PeerName: "r"}},
		{"no_wildcard", health + old + notAll, Request{Topic: ServiceHealth, Key: "k", PeerName: "r"}},
		{"unknown_fields", "a00601" + health + named + "a2060178" + "a1060000000000000000", Request{Topic: ServiceHealth, Key: "web", PeerName: "r"}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			b, err := hex.DecodeString(tt.hex)
			if err != nil {
				t.Fatal(err)
			}
			if got, err := ReadRequest(b); err != nil || !reflect.DeepEqual(*got, tt.want) {
				t.Errorf("%+v, %v, want %+v", got, err, tt.want)
			}
		})
	}
	for _, tt := range []struct{ name, hex, want string }{
		{"empty", "", "topic 0 is not supported"},
		{"config_entries", "0803" + all, "topic 3 is not supported"},
		{"unknown_topic", "08ffffffffffffffffff01" + named, "topic 18446744073709551615 is not supported"},
		{"no_key", health, "either WildcardSubject or NamedSubject.Key is required"},
		{"all_of_health", health + all, "topic ServiceHealth does not support wildcard subscriptions"},
		{"list_of_one", "0807" + named, "topic ServiceList can only be consumed using WildcardSubject"},
		{"cut_off", health + "520e0a", "cannot decode the SubscribeRequest: unexpected EOF"},
		{"field_zero", "00", "invalid field number"},
		{"endless_number", "08" + strings.Repeat("ff", 20), "variable length integer overflow"},
		{"invalid_utf8", "1a01ff", "cannot decode the SubscribeRequest: a string is not valid UTF-8"},
		{"number_for_a_string", "1801", "cannot decode the SubscribeRequest: a field has the wrong type"},
		{"number_for_a_subject", "5001", "cannot decode the SubscribeRequest: a field has the wrong type"},
		{"end_without_group", "0c", "mismatching end group marker"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			b, err := hex.DecodeString(tt.hex)
			if err != nil {
				t.Fatal(err)
			}
			if r, err := ReadRequest(b); err == nil || !strings.Contains(err.Error(), tt.want) {
				t.Errorf("%+v, %v, want %q", r, err, tt.want)
			}
		})
	}
}

// FuzzRequest decodes any input twice. Both results are equal, and a valid request has no more
// text than the input.
func FuzzRequest(f *testing.F) {
	for _, seed := range []string{
		"", "0801", "0801520e" + "0a03776562" + "12012a" + "1a012a" + "220172", "08074801", "0801" + "12016b" + "3a012a" + "420172",
		"08021a017420ac022a0364633252030a0177", "5205", "0b0c", "0b0b0c0c", "1a01ff", "08ffffffffffffffffff01", "4800",
	} {
		b, _ := hex.DecodeString(seed)
		f.Add(b)
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		r, err := ReadRequest(b)
		again, errAgain := ReadRequest(b)
		if (err == nil) != (errAgain == nil) || !reflect.DeepEqual(r, again) {
			t.Errorf("%x: %+v, %v, then %+v, %v", b, r, err, again, errAgain)
		}
		if err == nil && (r.Wildcard == (r.Key != "") || len(r.Key)+len(r.Token)+len(r.Datacenter)+len(r.PeerName) > len(b)) {
			t.Errorf("%x: %+v", b, r)
		}
	})
}
