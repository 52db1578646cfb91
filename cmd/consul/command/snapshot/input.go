package snapshot

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"filippo.io/age"
	"filippo.io/age/armor"

	"github.com/actor-consul/consul/cmd/consul/cli"
	"github.com/actor-consul/consul/messages/archive"
)

// Opener opens the snapshot that a command reads.
type Opener struct {
	ui            cli.UI
	identityFiles cli.List
}

// NewOpener adds the flag for encrypted snapshots to a command.
func NewOpener(c *cli.Base) *Opener {
	o := &Opener{ui: c.UI}
	c.Flags.Var(&o.identityFiles, "age-identity-file", "decrypt the snapshot with the age private keys in `FILE`; can be repeated")
	return o
}

// open opens a file or standard input. The caller must close it.
func (o *Opener) open(path string) (*input, error) {
	identities, err := readKeys(o.identityFiles, func(text string) ([]age.Identity, error) { return age.ParseIdentities(strings.NewReader(text)) })
	if err != nil {
		return nil, fmt.Errorf("invalid -age-identity-file: %w; use a file from `age-keygen`", err)
	}
	f := os.Stdin
	if path != cli.StandardStream {
		if f, err = os.Open(path); err != nil {
			return nil, err
		}
	}
	in := &input{file: f, Closer: f, identities: identities}
	if err := in.start(); err != nil {
		return nil, errors.Join(err, in.Close())
	}
	if len(identities) > 0 && !in.encrypted {
		o.ui.Warn("The snapshot is not encrypted, so -age-identity-file has no effect")
	}
	return in, nil
}

// input reads a file, and decrypts it if necessary.
type input struct {
	io.Reader
	io.Closer
	file       *os.File
	identities []age.Identity
	encrypted  bool
}

func (in *input) start() error {
	buffered := bufio.NewReader(in.file)
	format, err := archive.DetectEncryption(buffered)
	in.Reader, in.encrypted = buffered, format != archive.Unencrypted
	switch {
	case err != nil || !in.encrypted:
		return err
	case len(in.identities) == 0:
		return errors.New("the snapshot is encrypted with age; pass its private key with -age-identity-file")
	case format == archive.ArmoredAge:
		in.Reader = armor.NewReader(buffered)
	}
	plain, err := age.Decrypt(in.Reader, in.identities...)
	if _, wrongKey := errors.AsType[*age.NoIdentityMatchError](err); wrongKey {
		return errors.New("no key in -age-identity-file decrypts the snapshot; use the private key of one of its recipients")
	}
	if err != nil {
		return undecryptable(err)
	}
	in.Reader = decrypted{plain}
	return nil
}

func (in *input) rewind() error {
	if _, err := in.file.Seek(0, io.SeekStart); err != nil {
		return err
	}
	return in.start()
}

// decrypted explains the errors of age's reader.
type decrypted struct{ plain io.Reader }

// Read implements io.Reader.
func (d decrypted) Read(p []byte) (int, error) {
	n, err := d.plain.Read(p)
	if err != nil && !errors.Is(err, io.EOF) {
		err = undecryptable(err)
	}
	return n, err
}

// undecryptable does not wrap err, because package archive would replace the message of an unexpected EOF.
func undecryptable(err error) error {
	return fmt.Errorf("the encrypted snapshot is truncated or damaged (%s); use another copy", err.Error())
}

// withRemedy adds the remedy to the error of a truncated or damaged archive.
func withRemedy(err error) error {
	if errors.Is(err, archive.ErrTruncated) || errors.Is(err, archive.ErrDamaged) {
		return fmt.Errorf("%w; use another copy", err)
	}
	return err
}

// spool returns a copy of the data that verify reads from r. Its temporary file is encrypted with a key that exists only in memory.
func spool(r io.Reader, verify func(io.Reader) error) (*input, error) {
	key, err := age.GenerateHybridIdentity()
	if err != nil {
		return nil, err
	}
	scratch, err := archive.NewScratch("")
	if err != nil {
		return nil, err
	}
	in := &input{file: scratch.File, Closer: scratch, identities: []age.Identity{key}}
	err = encrypt(scratch, []age.Recipient{key.Recipient()}, func(w io.Writer) error { return verify(io.TeeReader(r, w)) })
	if err == nil {
		err = in.rewind()
	}
	if err != nil {
		return nil, errors.Join(err, in.Close())
	}
	return in, nil
}
