package dataplane

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"

	"github.com/actor-consul/consul/actors/lib/mesh/match"
)

func masked(frames []byte) io.Reader {
	return &pathMasker{peekedConn: &peekedConn{in: bufio.NewReader(bytes.NewReader(frames))}}
}

// FuzzPathMasker sends a target twice, so that the second request may refer to the HPACK table. net/http must be able to parse it, and
// unmaskPath must restore it.
func FuzzPathMasker(f *testing.F) {
	for _, target := range []string{"", "sale/100%", "%2F%?q=%", "a%2Fb?%", "?\xff", "{|}%", strings.Repeat("a%", 63), strings.Repeat("%", 5000)} {
		f.Add(target, uint8(0), false)
		f.Add(target, uint8(3), true)
	}
	f.Fuzz(func(t *testing.T, target string, padding uint8, sensitive bool) {
		target = "/" + target
		path, _, _ := strings.Cut(target, "?")
		if _, err := match.ParseTarget(target); err != nil || strings.Contains(path, percentMask) || len(target) > bufferSize/2 {
			t.Skip("not a target that the proxy accepts")
		}
		var frames, block bytes.Buffer
		writer, encoder := http2.NewFramer(&frames, nil), hpack.NewEncoder(&block)
		for _, id := range []uint32{1, 3} {
			block.Reset()
			for _, field := range []hpack.HeaderField{{Name: ":authority", Value: "a%"}, {Name: ":path", Value: target, Sensitive: sensitive}, {Name: "after", Value: "%"}} {
				_ = encoder.WriteField(field)
			}
			_ = writer.WriteHeaders(http2.HeadersFrameParam{StreamID: id, BlockFragment: block.Bytes(), EndHeaders: true, PadLength: padding, Priority: http2.PriorityParam{Weight: padding}})
			_ = writer.WriteData(id, true, block.Bytes())
		}
		reader := http2.NewFramer(nil, masked(frames.Bytes()))
		reader.ReadMetaHeaders = hpack.NewDecoder(4096, nil)
		for range 2 {
			frame, err := reader.ReadFrame()
			if err != nil {
				t.Fatal(err)
			}
			headers := frame.(*http2.MetaHeadersFrame)
			r := &http.Request{RequestURI: headers.PseudoValue("path")}
			r.URL, err = url.ParseRequestURI(r.RequestURI)
			if err = errors.Join(err, unmaskPath(r)); err != nil || match.RawTarget(r.URL) != target || headers.Fields[0].Value+headers.Fields[2].Value != "a%%" {
				t.Fatalf("%q arrives as %v, %v", target, headers.Fields, err)
			}
			if _, err := reader.ReadFrame(); err != nil {
				t.Fatal(err)
			}
		}
	})
}

func TestPathWithHuffmanCodedNameIsMasked(t *testing.T) {
	var frames bytes.Buffer
	_ = http2.NewFramer(&frames, nil).WriteRawFrame(http2.FrameHeaders, 0, 1, []byte("\x00"+huffmanPathName+"\x02/%"))
	if got, err := decodeHeaders(masked(frames.Bytes())); !slices.Equal(got, []hpack.HeaderField{{Name: ":path", Value: "/" + percentMask}}) {
		t.Errorf("got %v, %v", got, err)
	}
}

// decodeHeaders returns the fields of a HEADERS frame, followed by the entries that it has added to the HPACK table.
func decodeHeaders(in io.Reader) ([]hpack.HeaderField, error) {
	frame, err := http2.NewFramer(nil, in).ReadFrame()
	if err != nil {
		return nil, err
	}
	decoder := hpack.NewDecoder(4096, nil)
	fields, err := decoder.DecodeFull(frame.(*http2.HeadersFrame).HeaderBlockFragment())
	for index := byte(62); err == nil && index < 0x7f; index++ {
		entry, missing := decoder.DecodeFull([]byte{0x80 | index})
		if missing != nil {
			break
		}
		fields = append(fields, entry...)
	}
	return fields, err
}

// onlyMasked reports whether a field is unchanged, or is a path of the same length that unmaskPath restores or the server rejects.
func onlyMasked(sent, got hpack.HeaderField) bool {
	if sent.Name == ":path" && sent != got && len(sent.Value) == len(got.Value) {
		r := &http.Request{RequestURI: got.Value}
		_ = unmaskPath(r) // the target need not be valid
		if r.RequestURI == sent.Value || strings.Contains(sent.Value, percentMask) && strings.Contains(got.Value, "\x7f") {
			got.Value = sent.Value
		}
	}
	return sent == got
}

// FuzzPathMaskerFrames checks that any header block still yields one well-formed frame, and that a valid one keeps its meaning.
func FuzzPathMaskerFrames(f *testing.F) {
	for _, block := range []string{"", "\x04", "\x04\x02/%", "\x04\x02/\xff", "\x00\x05:path\x02/%", "\x04\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01", "\x3f\xe1\x1f\x44\x81\xff"} {
		f.Add([]byte(block), uint8(http2.FlagHeadersEndHeaders))
		f.Add([]byte(block), uint8(0xff))
	}
	path := hpack.AppendHuffmanString(nil, "/aaaaaaaaaaaaaaaa%") // in the padding, where it means nothing
	f.Add(append([]byte{byte(len(path) + 2), 0x82, 0x04, huffmanBit | byte(len(path))}, path...), uint8(http2.FlagHeadersPadded))
	f.Add([]byte("\x00\x85:path\x02/%"), uint8(0)) // the Huffman code of another name
	var long bytes.Buffer                          // fits into a frame only with Huffman coding
	_ = hpack.NewEncoder(&long).WriteField(hpack.HeaderField{Name: ":path", Value: "/" + strings.Repeat("a", bufferSize) + "%"})
	f.Add(long.Bytes(), uint8(http2.FlagHeadersEndHeaders))
	f.Fuzz(func(t *testing.T, block []byte, flags uint8) {
		var frames bytes.Buffer
		_ = http2.NewFramer(&frames, nil).WriteRawFrame(http2.FrameHeaders, http2.Flags(flags), 1, block)
		in := masked(frames.Bytes())
		head, err := http2.ReadFrameHeader(in)
		if rest, _ := io.ReadAll(in); err != nil || int(head.Length) != len(rest) || len(rest) > max(len(block), bufferSize) || head.Flags != http2.Flags(flags) {
			t.Errorf("%v is followed by %d bytes: %v", head, len(rest), err)
		}
		got, err := decodeHeaders(masked(frames.Bytes()))
		if sent, invalid := decodeHeaders(&frames); invalid == nil && (err != nil || !slices.EqualFunc(sent, got, onlyMasked)) {
			t.Errorf("%v arrives as %v, %v", sent, got, err)
		}
	})
}
