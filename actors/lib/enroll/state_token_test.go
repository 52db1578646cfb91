package enroll

import (
	"reflect"
	"strings"
	"testing"
	"time"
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

func TestParseTokenChecksTheInitialSecrets(t *testing.T) {
	token, _, err := Init("dc1", "consul", 0, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	text := token.Encode()
	for name, damage := range map[string]func(*Initial){
		"CA certificate":   func(i *Initial) { i.CACert += "A" },
		"CA key":           func(i *Initial) { i.CAKey += "A" },
		"gossip key":       func(i *Initial) { i.GossipKey = newGossipKey() },
		"management token": func(i *Initial) { i.ManagementToken += "A" },
		"join token":       func(i *Initial) { i.JoinTokens[1].Hash += "A" },
		"null join token":  func(i *Initial) { i.JoinTokens[0] = nil },
	} {
		parsed, err := ParseToken(text)
		if err != nil {
			t.Fatal(err)
		}
		damage(parsed.Initial)
		if _, err := ParseToken(parsed.Encode()); err == nil {
			t.Errorf("a token with a damaged %s is accepted", name)
		}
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
