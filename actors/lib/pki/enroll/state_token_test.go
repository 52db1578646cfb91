package enroll

import (
	"encoding/base64"
	"encoding/json"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/tier"
)

var sampleToken = Token{ID: "id", Secret: "s3cret", Cluster: "c", Pin: "pin", Servers: []string{"127.0.0.1:8300"}, Datacenter: "dc1"}

func TestParseToken(t *testing.T) {
	text := sampleToken.Encode()
	for _, valid := range []string{text, " " + text + "\r\n", text[:40] + "\n  " + text[40:]} {
		if got, err := ParseToken(valid); err != nil || !reflect.DeepEqual(*got, sampleToken) {
			t.Errorf("%q: got %+v, %v", valid, got, err)
		}
	}
	invalid := map[string]string{"": "not a join token", "s3cret": "not a join token", text + text: "damaged", tokenPrefix + "s3cret!": "damaged"}
	for n := len(tokenPrefix); n < len(text); n++ {
		invalid[text[:n]] = "incomplete"
	}
	for _, field := range []string{"ID", "Secret", "Pin", "Datacenter"} {
		token := sampleToken
		reflect.ValueOf(&token).Elem().FieldByName(field).SetZero()
		invalid[token.Encode()] = "incomplete"
	}
	for input, want := range invalid {
		if _, err := ParseToken(input); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "s3cret") {
			t.Errorf("%q: got %v, want %q", input, err, want)
		}
	}
}

func TestChangedCharacterNeverChangesAToken(t *testing.T) {
	server, client, err := Init("dc1", "consul", 0, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	for _, token := range []*Token{server, client, &sampleToken} {
		text := token.Encode()
		for i := len(tokenPrefix); i < len(text); i++ {
			for _, other := range tier.Size("g", "Ag4") {
				got, err := ParseToken(text[:i] + string(other) + text[i+1:])
				if err == nil && toJSON(got) != toJSON(token) {
					t.Fatalf("with %c at position %d, the token is accepted as %s", other, i, toJSON(got))
				}
			}
		}
	}
}

// No server verifies the initial secrets, and 0.5.0 never wrote any.
func TestInitialSecretsNeedAChecksum(t *testing.T) {
	token := sampleToken
	token.Initial = new(Initial)
	if _, err := ParseToken(tokenPrefix + base64.RawURLEncoding.EncodeToString([]byte(toJSON(&token)))); err == nil {
		t.Error("the token is accepted")
	}
}

// TestChecksumIsCompatible reads a token of 0.5.0, and reads a new token as 0.5.0 does.
func TestChecksumIsCompatible(t *testing.T) {
	old := tokenPrefix + base64.RawURLEncoding.EncodeToString([]byte(toJSON(&sampleToken)))
	if got, err := ParseToken(old); err != nil || !reflect.DeepEqual(*got, sampleToken) {
		t.Errorf("without a checksum: got %+v, %v", got, err)
	}
	var got Token
	data, _ := base64.RawURLEncoding.DecodeString(strings.TrimPrefix(sampleToken.Encode(), tokenPrefix))
	if err := json.Unmarshal(data, &got); err != nil || !reflect.DeepEqual(got, sampleToken) {
		t.Errorf("ignoring the checksum: got %+v, %v", got, err)
	}
}

func FuzzParseToken(f *testing.F) {
	f.Add(sampleToken.Encode())
	f.Add(tokenPrefix + "bnVsbA")
	f.Fuzz(func(t *testing.T, text string) {
		if token, err := ParseToken(text); err == nil {
			if again, err := ParseToken(token.Encode()); err != nil || !reflect.DeepEqual(token, again) {
				t.Errorf("%+v became %+v, %v", token, again, err)
			}
		}
	})
}
