package snapshot

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"filippo.io/age"
	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/cli"
	"github.com/actor-consul/consul/messages/archive"
)

// Incoming is a download that has been read far enough to know its origin.
type Incoming struct {
	io.Closer
	Index  uint64 // the raft index of its state
	Origin archive.Origin

	content io.Reader
}

// Request begins the download of a snapshot that counts as a backup only after ConfirmStored. The caller must close the result.
func Request(ctx context.Context, agent *api.Client, stale bool) (*Incoming, error) {
	requireConfirmation(agent)
	saved, meta, err := cli.RequestSnapshot(ctx, agent, stale)
	if err != nil {
		return nil, err
	}
	var head bytes.Buffer
	origin, err := archive.ReadOrigin(io.TeeReader(saved, &head))
	if err != nil {
		return nil, errors.Join(fmt.Errorf("the archive from the agent is invalid and was not saved: %w", err), saved.Close())
	}
	return &Incoming{Closer: saved, Index: meta.LastIndex, Origin: origin, content: io.MultiReader(&head, saved)}, nil
}

// Save verifies the archive and writes it to f, encrypted if there are recipients.
func (in *Incoming) Save(f *os.File, recipients []age.Recipient) error {
	return store(in.content, f, recipients)
}
