package frame

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
)

const (
	// receiveBuffer is how many bytes a Mux reads ahead. A server has this memory for each agent.
	receiveBuffer = 2 << 10
	// acceptBatch is how many streams a server accepts before it sends a frame only to say so. The client writes to a stream
	// without waiting for that, so the next answer or keep-alive is early enough. Consul's agents wait for 75 s.
	acceptBatch = acceptBacklog / 8
)

var errProtocol = errors.New("the peer violated the yamux protocol")

// receive reads frames until the connection ends. It never waits for a write: if both sides did, neither would read.
func (m *Mux) receive() {
	in := bufio.NewReaderSize(heardReader{m}, receiveBuffer)
	for {
		h, data, err := readFrame(in)
		if err == nil {
			err = m.handle(h, data)
		}
		if err != nil {
			m.fail(err)
			return
		}
	}
}

// readFrame returns the next frame. data is nil if it has none.
func readFrame(in *bufio.Reader) (h frameHeader, data *buffer, err error) {
	b, err := in.Peek(frameHeaderSize)
	if err != nil {
		return h, nil, err
	}
	h, ok := parseFrameHeader(b)
	if !ok {
		return h, nil, fmt.Errorf("%w: a frame begins with %x", errProtocol, b)
	}
	_, _ = in.Discard(frameHeaderSize)
	if h.typ != dataFrame || h.length == 0 {
		return h, nil, nil
	}
	data = newBuffer()
	data.b = slices.Grow(data.b, int(h.length))[:h.length]
	if _, err = io.ReadFull(in, data.b); errors.Is(err, io.ErrUnexpectedEOF) {
		err = io.EOF // the other side has ended, which it may do at any byte
	}
	return h, data, err
}

func (m *Mux) handle(h frameHeader, data *buffer) error {
	if h.typ <= windowFrame && h.has(flagSYN) {
		if err := m.acceptStream(h.stream); err != nil {
			return err
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	switch s := m.streams[h.stream]; {
	case len(m.control) > maxControl:
		return errNotReading
	case h.typ == pingFrame:
		m.receivePing(h)
	case h.typ == goAwayFrame && h.length == 0:
		m.retire()
	case h.typ == goAwayFrame:
		return fmt.Errorf("the peer closed the connection with yamux error %d", h.length)
	case s != nil:
		return s.receive(h, data)
	default: // the stream has ended here
		data.free()
	}
	return nil
}

// acceptStream accepts or resets a stream that the other side opens.
func (m *Mux) acceptStream(id uint32) error {
	m.mu.Lock()
	if m.cause != nil || m.streams[id] != nil {
		defer m.mu.Unlock()
		return cmp.Or(m.cause, fmt.Errorf("%w: stream %d was reopened", errProtocol, id))
	}
	s := m.addStream(id)
	if ack := (frameHeader{typ: windowFrame, flags: flagACK, stream: id}); len(m.control) < acceptBatch*frameHeaderSize {
		m.queue(ack)
	} else {
		m.sendSoon(ack)
	}
	m.mu.Unlock()
	if m.accept == nil || !m.accept(s) {
		s.reset()
	}
	return nil
}
