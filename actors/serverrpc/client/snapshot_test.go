package client

import (
	"bytes"
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/actor-consul/consul/messages/archive"
)

func TestReceivedArchiveIsEncryptedOnDisk(t *testing.T) {
	var sent bytes.Buffer
	if err := archive.Write(&sent, &raft.SnapshotMeta{Version: 1, Size: 6}, strings.NewReader("secret")); err != nil {
		t.Fatal(err)
	}
	received, err := (&transfer{pool: &Pool{cfg: Config{Dir: t.TempDir()}}}).receive(bytes.NewReader(sent.Bytes()))
	if err != nil {
		t.Fatal(err)
	}
	defer received.Close()
	read, readErr := io.ReadAll(received)
	stored := make([]byte, sent.Len())
	_, err = received.(*Archive).Closer.(*archive.Scratch).ReadAt(stored, 0)
	if errors.Join(readErr, err) != nil || !bytes.Equal(read, sent.Bytes()) || bytes.Equal(stored, read) {
		t.Errorf("read %x (%v) from a file with %x (%v)", read, readErr, stored, err)
	}
}
