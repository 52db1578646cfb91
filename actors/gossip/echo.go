package gossip

import (
	"bytes"
	"crypto/rand"
	"encoding/binary"
	"io"
	"net/netip"
	"slices"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/actor-consul/consul/messages"
	msgpack "github.com/actor-consul/consul/messages/wire"
)

const (
	indirectPingMsg   = 1
	ackMsg            = 2
	compoundMsg       = 7
	checksumMsg       = 12
	checksumHeaderLen = 5
	maxPacket         = 64 << 10
	// pingTries is how often pingAll pings a silent address.
	pingTries = 3
	// tapBuffer is how many received packets can wait for echo.
	tapBuffer = 512
	// lateResponse is how long a response to pingAll may take, if one of the agents is paused.
	lateResponse = 5 * time.Minute

	// ownSeq is set in this file's sequence numbers. Memberlist counts its own from 1. strangerSeq marks a ping to a non-member.
	ownSeq, strangerSeq = 1 << 31, 1 << 30
)

// echo reports whether any of the members responds to a UDP ping without a return address. The response goes to the packet's source,
// whereas the responses to memberlist's own pings go to the advertise address. looped means that the ping arrived at this agent instead.
func (l *library) echo(members []messages.Member) (responded, looped bool) {
	seq := randomSeq()
	l.exchangePackets(l.config.ProbeTimeout, func() {
		for _, m := range members {
			l.sendPacket(m, encodePing(seq, m.Name))
		}
	}, func(msg []byte) bool {
		if hasSeq(msg, seq) {
			responded, looped = msg[0] != pingMsg, msg[0] == pingMsg
		}
		return responded || looped
	})
	return responded, looped
}

// pingAll implements messages.PoolView.PingAll. Unlike memberlist's pings, these carry no gossip, which would be lost at dead addresses.
// The gossip in a non-member's response is dropped: memberlist would list that agent as alive, although it does not know the pool.
func (l *library) pingAll(addrs []netip.AddrPort) []bool {
	first, responded := randomSeq(), make([]bool, len(addrs))
	live := map[netip.AddrPort]bool{}
	for _, m := range l.joinDelegate.holders.Load().names {
		live[netip.AddrPortFrom(m.Addr, m.Port)] = true
	}
	l.pingedStrangers.Store(new(time.Now()))
	for try := 0; try < pingTries && slices.Contains(responded, false); try++ {
		l.exchangePackets(l.config.ProbeTimeout/pingTries, func() {
			for i, at := range addrs {
				seq := first + uint32(i)
				if !live[at] {
					seq |= strangerSeq
				}
				if !responded[i] {
					l.sendPacket(messages.Member{Addr: at.Addr(), Port: at.Port()}, encodePing(seq, ""))
				}
			}
		}, func(msg []byte) bool {
			if i := ackSeq(msg)&^strangerSeq - first; i < uint32(len(addrs)) {
				responded[i] = true
			}
			return !slices.Contains(responded, false)
		})
	}
	return responded
}

// isFromStranger reports whether a packet is a non-member's response to pingAll, which may have returned long ago. It decodes no packet
// outside of outages.
func (l *library) isFromStranger(packet []byte) bool {
	last := l.pingedStrangers.Load()
	return last != nil && time.Since(*last) < lateResponse && ackSeq(openPacket(l.keys, packet)) >= ownSeq|strangerSeq
}

// pingThrough asks each relay to ping one of the targets, as memberlist's probes do. It returns the targets that respond.
func (l *library) pingThrough(relays, targets []messages.Member) (reached []messages.Member) {
	first := randomSeq()
	l.exchangePackets(l.config.ProbeTimeout, func() {
		for i, relay := range relays {
			m := targets[i%len(targets)]
			l.sendPacket(relay, encode(indirectPingMsg, &struct {
				SeqNo            uint32
				Target           []byte
				Port             uint16
				Node, SourceNode string
			}{first + uint32(i%len(targets)), m.Addr.AsSlice(), m.Port, m.Name, l.self.Name}))
		}
	}, func(msg []byte) bool {
		for i, m := range targets {
			if hasSeq(msg, first+uint32(i)) {
				reached = append(reached, m)
			}
		}
		return false
	})
	return reached
}

// exchangePackets calls send, and then receive for each packet that arrives, until that returns true or the wait is over.
func (l *library) exchangePackets(wait time.Duration, send func(), receive func(msg []byte) (done bool)) {
	l.echoTurn <- struct{}{}
	defer func() { <-l.echoTurn }()
	packets := make(chan []byte, tapBuffer)
	l.transport.tap.Store(&packets)
	defer l.transport.tap.Store(nil)
	send()
	timeout := time.After(wait)
	for done := false; !done; {
		select {
		case packet := <-packets:
			done = receive(openPacket(l.keys, packet))
		case <-timeout:
			return
		}
	}
}

func (l *library) sendPacket(to messages.Member, msg []byte) {
	if packet, err := sealPacket(l.outgoingKeys(), msg); err == nil {
		_, _ = l.transport.WriteTo(packet, address(to)) // an error counts as a lost packet
	}
}

// randomSeq returns a sequence number of which msgpack encodes all four bytes, also after a small increment.
func randomSeq() uint32 {
	seq := make([]byte, 4)
	_, _ = rand.Read(seq)
	return ownSeq | binary.BigEndian.Uint32(seq)>>3
}

func hasSeq(msg []byte, seq uint32) bool {
	return bytes.Contains(msg, binary.BigEndian.AppendUint32(nil, seq))
}

func encodePing(seq uint32, node string) []byte {
	return encode(pingMsg, &struct {
		SeqNo uint32
		Node  string
	}{seq, node})
}

// outgoingKeys returns nil if this agent sends unencrypted gossip.
func (l *library) outgoingKeys() *memberlist.Keyring {
	if !l.config.GossipVerifyOutgoing {
		return nil
	}
	return l.config.Keyring
}

// sealPacket encrypts a message in memberlist's packet format: version, nonce and AES-GCM ciphertext.
func sealPacket(keys *memberlist.Keyring, msg []byte) ([]byte, error) {
	if keys == nil {
		return msg, nil
	}
	gcm, err := newGCM(keys.GetPrimaryKey())
	if err != nil {
		return nil, err
	}
	nonce := make([]byte, gcm.NonceSize())
	_, _ = rand.Read(nonce)
	return gcm.Seal(append([]byte{unpaddedVersion}, nonce...), nonce, msg, nil), nil
}

// openPacket removes a packet's encryption, checksum and compression, as far as it can.
func openPacket(keys *memberlist.Keyring, packet []byte) []byte {
	if keys != nil {
		packet = decryptPacket(keys, packet)
	}
	if len(packet) > checksumHeaderLen && packet[0] == checksumMsg {
		packet = packet[checksumHeaderLen:]
	}
	if len(packet) == 0 || packet[0] != compressMsg {
		return packet
	}
	if _, err := msgpack.ReadValue(bytes.NewReader(packet[1:]), nil, maxPacket); err != nil { // the decoder trusts announced lengths
		return nil
	}
	if unpacked, err := decompress(packet[1:]); err == nil {
		packet, _ = io.ReadAll(io.LimitReader(unpacked, maxPacket))
	}
	return packet
}

// firstMessage returns an opened packet from its first message on. A compound message has a count and two-byte lengths, and its other
// messages are gossip.
func firstMessage(packet []byte) []byte {
	if len(packet) > 1 && packet[0] == compoundMsg {
		return packet[min(2+2*int(packet[1]), len(packet)):]
	}
	return packet
}

// firstKind returns the type of the first message in an opened packet, or -1.
func firstKind(packet []byte) int {
	if msg := firstMessage(packet); len(msg) > 0 {
		return int(msg[0])
	}
	return -1
}

// ackSeq returns the sequence number of an opened packet that begins with an ack, and otherwise 0.
func ackSeq(packet []byte) uint32 {
	var ack struct{ SeqNo uint32 }
	if firstKind(packet) == ackMsg {
		if raw, err := msgpack.ReadValue(bytes.NewReader(firstMessage(packet)[1:]), nil, maxPacket); err == nil {
			_ = msgpack.Decode(raw, maxPacket, &ack) // memberlist reports a malformed ack
		}
	}
	return ack.SeqNo
}

func decryptPacket(keys *memberlist.Keyring, packet []byte) []byte {
	for _, key := range keys.GetKeys() {
		if gcm, err := newGCM(key); err == nil && len(packet) > gcm.NonceSize() {
			if plain, err := gcm.Open(nil, packet[1:1+gcm.NonceSize()], packet[1+gcm.NonceSize():], nil); err == nil {
				return plain
			}
		}
	}
	return packet
}
