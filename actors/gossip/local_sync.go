package gossip

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/hashicorp/memberlist"
)

// Further message types and formats of memberlist; see streams.go.
const (
	pingMsg    = 0
	encryptMsg = 10

	unpaddedVersion  = 1 // version of the encryption without padding
	encryptHeaderLen = 5 // message type and length
)

// syncLocalTimeout is how long memberlist has for a sync with this agent itself.
const syncLocalTimeout = 10 * time.Second

var errClosed = errors.New("the pool is closed")

// syncLocal does a push/pull sync with this agent's own memberlist, as another member
// would, over a connection in memory. It is the only way to read the incarnation
// numbers of members and to send updates with newer ones. It returns the states from
// before the updates, when memberlist has applied them.
func (t *transport) syncLocal(keys *memberlist.Keyring, updates []nodeState) ([]nodeState, error) {
	sync := encode(pushPullMsg, &syncHeader{Nodes: len(updates)})
	for i := range updates {
		sync = appendValue(sync, &updates[i])
	}
	encrypted, err := encryptStream(keys, sync)
	if err != nil {
		return nil, err
	}
	near, far := net.Pipe()
	defer near.Close()
	near.SetDeadline(time.Now().Add(syncLocalTimeout)) //nolint:errcheck // a pipe has deadlines
	select {
	case t.streams <- far:
	case <-t.done:
		far.Close()
		return nil, errClosed
	}
	if _, err := near.Write(encrypted); err != nil {
		return nil, err
	}
	answer, err := io.ReadAll(near)
	if err != nil {
		return nil, err
	}
	return parseSync(keys, answer)
}

// syncHeader is the header of a push/pull sync.
type syncHeader struct {
	Nodes        int
	UserStateLen int
	Join         bool
}

// parseSync reads the node states of a push/pull sync. The data comes from this agent's
// memberlist, has passed stream.check, or is encrypted.
func parseSync(keys *memberlist.Keyring, sync []byte) ([]nodeState, error) {
	plain, err := decryptStream(keys, sync)
	if err != nil {
		return nil, err
	}
	if len(plain) > 0 && plain[0] == compressMsg {
		unpacked, err := decompress(plain[1:])
		if err != nil {
			return nil, err
		}
		if plain, err = io.ReadAll(unpacked); err != nil {
			return nil, err
		}
	}
	if len(plain) == 0 || plain[0] != pushPullMsg {
		return nil, fmt.Errorf("memberlist did not respond with a push/pull sync")
	}
	from := codec.NewDecoderBytes(plain[1:], &codec.MsgpackHandle{})
	var header syncHeader
	if err := from.Decode(&header); err != nil {
		return nil, err
	}
	var nodes []nodeState
	for range header.Nodes {
		var n nodeState
		if err := from.Decode(&n); err != nil {
			return nil, err
		}
		nodes = append(nodes, n)
	}
	return nodes, nil
}

// encryptStream encrypts a message for a stream, in memberlist's format: message type,
// length, version, nonce, and the message encrypted by AES-GCM with type and length as
// additional data. Without keys it returns the message unchanged.
func encryptStream(keys *memberlist.Keyring, msg []byte) ([]byte, error) {
	if keys == nil {
		return msg, nil
	}
	gcm, err := newGCM(keys.GetPrimaryKey())
	if err != nil {
		return nil, err
	}
	nonce := make([]byte, gcm.NonceSize())
	if _, err := rand.Read(nonce); err != nil {
		return nil, err
	}
	size := 1 + len(nonce) + len(msg) + gcm.Overhead()
	header := binary.BigEndian.AppendUint32([]byte{encryptMsg}, uint32(size))
	out := append(bytes.Clone(header), unpaddedVersion)
	return gcm.Seal(append(out, nonce...), nonce, msg, header), nil
}

// decryptStream is the reverse of encryptStream. It returns an unencrypted message
// unchanged.
func decryptStream(keys *memberlist.Keyring, data []byte) ([]byte, error) {
	if len(data) == 0 || data[0] != encryptMsg || keys == nil {
		return data, nil
	}
	for _, key := range keys.GetKeys() {
		gcm, err := newGCM(key)
		if err != nil {
			return nil, err
		}
		begin := encryptHeaderLen + 1
		if len(data) < begin+gcm.NonceSize() || data[encryptHeaderLen] != unpaddedVersion {
			break
		}
		nonce, text := data[begin:begin+gcm.NonceSize()], data[begin+gcm.NonceSize():]
		if plain, err := gcm.Open(nil, nonce, text, data[:encryptHeaderLen]); err == nil {
			return plain, nil
		}
	}
	return nil, fmt.Errorf("memberlist's response cannot be decrypted")
}

func newGCM(key []byte) (cipher.AEAD, error) {
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	return cipher.NewGCM(block)
}

// encode encodes a message of memberlist's.
func encode(kind byte, msg any) []byte { return appendValue([]byte{kind}, msg) }

// appendValue appends a struct of plain fields in msgpack.
func appendValue(to []byte, value any) []byte {
	var raw []byte
	if err := codec.NewEncoderBytes(&raw, &codec.MsgpackHandle{}).Encode(value); err != nil {
		panic(fmt.Errorf("cannot encode a plain struct: %w", err))
	}
	return append(to, raw...)
}
