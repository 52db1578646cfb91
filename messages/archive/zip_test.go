package archive

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"errors"
	"io"
	"math/rand/v2"
	"slices"
	"testing"
)

func TestZipWriter(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	all := make([]byte, (2*maxParts+1)*partSize+1)
	for i := range all {
		all[i] = "abc"[random.IntN(3)]
	}
	for _, size := range []int{0, 1, partSize - 1, partSize, partSize + 1, len(all)} {
		for _, each := range []int{1000, 3 * partSize} {
			var packed bytes.Buffer
			z := newZipWriter(&packed, "")
			for b := range slices.Chunk(all[:size], each) {
				if n, err := z.Write(b); n != len(b) || err != nil {
					t.Fatalf("%d of %d bytes: %v", n, len(b), err)
				}
			}
			if err := z.Close(); err != nil {
				t.Fatal(err)
			}
			source := bufio.NewReader(&packed)
			r, err := gzip.NewReader(source)
			if err != nil {
				t.Fatal(err)
			}
			r.Multistream(false)
			got, err := io.ReadAll(r)
			if _, end := source.ReadByte(); err != nil || !bytes.Equal(got, all[:size]) || !errors.Is(end, io.EOF) {
				t.Errorf("%d bytes in writes of %d: read %d, %v, and then %v", size, each, len(got), err, end)
			}
		}
	}
}

func TestZipWriterReportsErrors(t *testing.T) {
	for _, size := range []int{1, 2 * maxParts * partSize} {
		z := newZipWriter(io.Discard, "")
		z.w = fullDisk{} // after the header
		_, err := z.Write(make([]byte, size))
		if (err != nil) != (size > 1) || z.Close() == nil {
			t.Errorf("%d bytes: Write returns %v, Close %v", size, err, z.err)
		}
	}
}
