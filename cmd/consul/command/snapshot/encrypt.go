package snapshot

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"strings"

	"filippo.io/age"

	"github.com/actor-consul/consul/actors/lib/util/textfile"
	"github.com/actor-consul/consul/cmd/consul/cli"
)

// EncryptedExtension follows the usual extension in the name of an encrypted archive.
const EncryptedExtension = ".age"

// RecipientSettings lists age public keys, and files that contain them. A nil list is unset.
type RecipientSettings struct{ Keys, Files cli.List }

// AddFlags defines the flags that fill s.
func (s *RecipientSettings) AddFlags(flags *flag.FlagSet) {
	flags.Var(&s.Keys, "age-recipient", "encrypt to the age public `KEY`; can be repeated")
	flags.Var(&s.Files, "age-recipients-file", "encrypt to the age public keys in `FILE`, one per line; can be repeated")
}

// IsSet reports whether encryption was requested, even with an empty value.
func (s RecipientSettings) IsSet() bool { return s.Keys != nil || s.Files != nil }

// Load returns at least one recipient if s is set, so that an empty value cannot disable encryption.
func (s RecipientSettings) Load() (all []age.Recipient, err error) {
	if !s.IsSet() {
		return nil, nil
	}
	for _, key := range s.Keys {
		parsed, err := parseRecipients(key)
		if err != nil {
			return nil, fmt.Errorf("invalid age recipient: %w; for a file of keys, use -age-recipients-file", err)
		}
		all = append(all, parsed...)
	}
	fromFiles, err := readKeys(s.Files, parseRecipients)
	if err != nil {
		return nil, fmt.Errorf("invalid age recipients file: %w", err)
	}
	all = append(all, fromFiles...)
	if _, err := age.Encrypt(io.Discard, all...); err != nil { // fails at startup, and before the outage of -final
		return nil, fmt.Errorf("invalid age recipients: %w; list one or more public keys of the same type", err)
	}
	return all, nil
}

func parseRecipients(text string) ([]age.Recipient, error) {
	const remedy = "use a public key (age1...), which `age-keygen -y FILE` prints"
	if hasPrivateKey(text) {
		return nil, errors.New("found a private key; " + remedy)
	}
	parsed, err := age.ParseRecipients(strings.NewReader(text)) //nolint:staticcheck // age before 1.3 has only X25519 keys
	if err != nil {
		return nil, fmt.Errorf("%w; %s", err, remedy)
	}
	return parsed, nil
}

// hasPrivateKey reports whether text must be kept out of error messages.
func hasPrivateKey(text string) bool {
	return strings.Contains(text, "AGE-SECRET-KEY-") || strings.Contains(text, "PRIVATE KEY-----")
}

// readKeys returns the keys in all files.
func readKeys[Key any](paths []string, parse func(string) ([]Key, error)) (all []Key, err error) {
	for _, path := range paths {
		switch {
		case path == "":
			return nil, errors.New("the file name is empty")
		case hasPrivateKey(path):
			return nil, errors.New("found a private key instead of a file name")
		}
		text, err := textfile.ReadCredential(path)
		if err != nil {
			return nil, err
		}
		lines := strings.Split(string(text), "\n")
		for i, line := range lines {
			lines[i] = strings.TrimSpace(line)
		}
		keys, err := parse(strings.Join(lines, "\n"))
		if err != nil {
			return nil, fmt.Errorf("%s: %w", path, err)
		}
		all = append(all, keys...)
	}
	return all, nil
}

// encrypt calls write with a writer that encrypts to w, or with w itself if there are no recipients.
func encrypt(w io.Writer, recipients []age.Recipient, write func(io.Writer) error) error {
	if len(recipients) == 0 {
		return write(w)
	}
	encrypted, err := age.Encrypt(w, recipients...)
	if err != nil {
		return err
	}
	if err := write(encrypted); err != nil {
		return err
	}
	return encrypted.Close()
}
