package archive

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"io"
	"math/rand/v2"
	"reflect"
	"runtime"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/tier"
)

// incompressible returns n bytes that gzip cannot compress.
func incompressible(n int) []byte {
	r := rand.New(rand.NewPCG(1, 2))
	b := make([]byte, n)
	for i := range b {
		b[i] = byte(r.Uint32())
	}
	return b
}

// refused reports whether an error means that the archive is invalid.
func refused(err error) bool {
	for _, reason := range []error{ErrNotArchive, ErrTruncated, ErrDamaged, ErrMissing, ErrUnexpected, ErrTooLarge, ErrInvalid} {
		if errors.Is(err, reason) {
			return true
		}
	}
	return false
}

// TestDamageIsFound flips bits in every byte of an archive (every seventh with -short). Read must return an error
// or the original contents. Some bits have no meaning, and changing them goes
// unnoticed: parts of gzip's header, such as the time, and the bits with which
// deflate fills up a byte.
func TestDamageIsFound(t *testing.T) {
	for name, state := range map[string][]byte{"small": stateBin(), "incompressible": incompressible(800)} {
		t.Run(name, func(t *testing.T) {
			archive := packed(t, state)
			whole := unpacked(t, archive)
			for at := 0; at < len(archive); at += tier.Size(7, 1) {
				for _, flip := range []byte{0x01, 0x80} {
					harmed := bytes.Clone(archive)
					harmed[at] ^= flip
					var got bytes.Buffer
					meta, err := Read(bytes.NewReader(harmed), &got, Limits{})
					switch {
					case err == nil && (!reflect.DeepEqual(meta, describe(state)) || !bytes.Equal(got.Bytes(), state)):
						t.Fatalf("byte %d flipped by %#x: Read returned other contents", at, flip)
					case err == nil && at >= gzipHeader && !bytes.Equal(unpacked(t, harmed), whole):
						t.Errorf("byte %d flipped by %#x went unnoticed", at, flip)
					case err == nil:
					case !refused(err):
						t.Fatalf("byte %d flipped by %#x: %v", at, flip, err)
					}
				}
			}
		})
	}
}

// gzipHeader is the length of the gzip header in our archives (RFC 1952, 2.3).
const gzipHeader = 10

// unpacked returns the uncompressed contents of an archive.
func unpacked(t *testing.T, archive []byte) []byte {
	t.Helper()
	r, err := gzip.NewReader(bytes.NewReader(archive))
	if err != nil {
		t.Fatal(err)
	}
	text, err := io.ReadAll(r)
	if err != nil {
		t.Fatal(err)
	}
	return text
}

// TestTruncationIsFound cuts off an archive at every 512th byte, and at each of its
// last bytes.
func TestTruncationIsFound(t *testing.T) {
	archive := packed(t, incompressible(20<<10))
	cuts := []int{1, 9, 10, 11}
	for at := 0; at < len(archive); at += 512 {
		cuts = append(cuts, at)
	}
	for at := len(archive) - 100; at < len(archive); at++ {
		cuts = append(cuts, at)
	}
	for _, at := range cuts {
		_, err := Verify(bytes.NewReader(archive[:at]), Limits{})
		if want := ErrTruncated; at >= 10 && !errors.Is(err, want) || at < 10 && !errors.Is(err, ErrNotArchive) {
			t.Fatalf("cut off at byte %d of %d: %v", at, len(archive), err)
		}
	}
	if _, err := Verify(bytes.NewReader(append(archive, 0)), Limits{}); !errors.Is(err, ErrUnexpected) {
		t.Errorf("with a byte too many: %v", err)
	}
	if _, err := Verify(bytes.NewReader(append(archive[:len(archive)-1:len(archive)-1], archive...)), Limits{}); err == nil {
		t.Error("two joined archives are accepted")
	}
}

// TestBombIsRefusedEarly reads an archive whose state consists of a terabyte of
// zeros. It must be rejected before it is read.
func TestBombIsRefusedEarly(t *testing.T) {
	r, w := io.Pipe()
	wrote := make(chan struct{})
	go func() {
		defer close(wrote)
		Write(w, &raft.SnapshotMeta{Size: 1 << 40}, zeros{}) //nolint:errcheck // the reader is closed early
	}()
	_, err := Verify(r, Limits{State: 1 << 30})
	if !errors.Is(err, ErrTooLarge) {
		t.Errorf("Verify = %v, want %v", err, ErrTooLarge)
	}
	r.Close()
	<-wrote
}

// TestBombIsNotUnpacked reads archives whose states have 16 GiB of zeros, and whose size is wrong or whose first record is. Both must
// be refused long before all of the state is unpacked.
func TestBombIsNotUnpacked(t *testing.T) {
	const size = 16 << 30
	for name, declared := range map[string]int64{"wrong_size": 5, "wrong_content": size} {
		t.Run(name, func(t *testing.T) {
			r, w := io.Pipe()
			wrote := make(chan struct{})
			go func() {
				defer close(wrote)
				description, _ := json.Marshal(&raft.SnapshotMeta{Size: declared})
				zip := gzip.NewWriter(w)
				files := &tarball{Writer: tar.NewWriter(zip)}
				_ = files.file(MetaFile, int64(len(description)), bytes.NewReader(description))
				_ = files.file(StateFile, size, zeros{}) // fails when the reader is closed
				_ = zip.Close()
			}()
			var seen int64
			_, err := Check(r, Limits{}, func(_ *raft.SnapshotMeta, state io.Reader) error {
				seen, _ = io.CopyN(io.Discard, state, 100)
				return errors.New("no record begins like this")
			})
			r.Close()
			<-wrote
			want := "state.bin: no record begins like this"
			if declared != size {
				want = "the archive is invalid: meta.json says that state.bin has 5 bytes, but it has 17179869184"
			}
			if err == nil || err.Error() != want || declared != size && seen > 0 {
				t.Errorf("Check = %v after %d bytes, want %s", err, seen, want)
			}
		})
	}
}

type zeros struct{}

func (zeros) Read(p []byte) (int, error) {
	clear(p)
	return len(p), nil
}

// allocated returns the number of bytes that do allocates.
func allocated(do func()) uint64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	do()
	runtime.ReadMemStats(&after)
	return after.TotalAlloc - before.TotalAlloc
}

// FuzzRead reads arbitrary archives. What Read accepts can be written and read again,
// and the state is not kept in memory.
func FuzzRead(f *testing.F) {
	good := packed(f, stateBin())
	meta, state, list := whole(f, "state")
	f.Add(good)
	f.Add(good[:len(good)/2])
	f.Add([]byte("foo"))
	f.Add(zipped(f, tarred(f, meta, state)))
	f.Add(zipped(f, tarred(f, list, state, meta)))
	f.Add(zipped(f, tarred(f, meta, state, list, entry{name: "../x", content: "x"})))
	f.Add(zipped(f, []byte("no tar")))
	f.Fuzz(func(t *testing.T, archive []byte) {
		var got bytes.Buffer
		limits := Limits{State: 1 << 20}
		var meta *raft.SnapshotMeta
		var err error
		n := allocated(func() { meta, err = Read(bytes.NewReader(archive), &got, limits) })
		if n > 8<<20+100*uint64(len(archive)) {
			t.Errorf("an archive of %d bytes allocates %d", len(archive), n)
		}
		if err != nil {
			return
		}
		if int64(got.Len()) != meta.Size {
			t.Fatalf("the state has %d bytes, but the archive states %d", got.Len(), meta.Size)
		}
		if _, err := Verify(bytes.NewReader(rewritten(t, meta, got.Bytes())), limits); err != nil {
			t.Fatalf("what was read cannot be written and read again: %v", err)
		}
		_, _, _ = Inspect(bytes.NewReader(archive), &KeyOptions{Depth: 2}, limits)
	})
}

func rewritten(t *testing.T, meta *raft.SnapshotMeta, state []byte) []byte {
	var b bytes.Buffer
	if err := Write(&b, meta, bytes.NewReader(state)); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

// FuzzInspectState inspects arbitrary states. FuzzRead hardly ever reaches that code,
// since the fuzzer does not find valid checksums.
func FuzzInspectState(f *testing.F) {
	f.Add(stateBin())
	f.Add([]byte("\x81\xa9LastIndex\x07\x02\x81\xa3Key\xa1k"))
	f.Add([]byte("\x80\x00\xdd\xff\xff\xff\xff"))
	f.Fuzz(func(t *testing.T, state []byte) {
		var s *Summary
		var err error
		if n := allocated(func() { s, err = InspectState(bytes.NewReader(state), &KeyOptions{Depth: 1}) }); n > 4<<20+200*uint64(len(state)) {
			t.Errorf("a state of %d bytes allocates %d", len(state), n)
		}
		if err != nil {
			return
		}
		if s.Size != int64(len(state)) {
			t.Fatalf("%d of %d bytes were counted", s.Size, len(state))
		}
	})
}
