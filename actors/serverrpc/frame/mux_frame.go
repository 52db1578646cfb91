package frame

import "encoding/binary"

// The frames of yamux: https://github.com/hashicorp/yamux/blob/master/spec.md

// frameType says what a frame is for, and what the length in its header means.
type frameType byte

const (
	dataFrame   frameType = iota // so many bytes of a stream follow
	windowFrame                  // the other side may send so many bytes more on a stream
	pingFrame                    // the number of the ping, which its answer repeats
	goAwayFrame                  // 0: the other side accepts no new streams; else the code of an error
)

// The flags of a frame.
const (
	flagSYN uint16 = 1 << iota // opens a stream, or asks for the answer to a ping
	flagACK                    // accepts a stream, or answers a ping
	flagFIN                    // the sender writes no more on the stream
	flagRST                    // the stream ends at once
)

const (
	frameHeaderSize = 12
	// streamWindow is how many bytes may be sent on a stream before the other side has read any.
	streamWindow = 256 << 10
)

// frameHeader begins each frame, after a byte for the version, which is 0.
type frameHeader struct {
	typ    frameType
	flags  uint16
	stream uint32
	length uint32
}

func (h frameHeader) has(flag uint16) bool { return h.flags&flag != 0 }

func (h frameHeader) appendTo(b []byte) []byte {
	b = binary.BigEndian.AppendUint16(append(b, 0, byte(h.typ)), h.flags)
	return binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(b, h.stream), h.length)
}

// parseFrameHeader returns false if the frameHeaderSize bytes of b are no valid header.
func parseFrameHeader(b []byte) (frameHeader, bool) {
	h := frameHeader{frameType(b[1]), binary.BigEndian.Uint16(b[2:]), binary.BigEndian.Uint32(b[4:]), binary.BigEndian.Uint32(b[8:])}
	return h, b[0] == 0 && h.typ <= goAwayFrame && (h.typ != dataFrame || h.length <= streamWindow)
}
