package telemetry

import (
	"encoding/binary"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/telemetry"
)

// maxName is the longest name of a service, datacenter, peer or subset, in bytes. It is also the limit for a service identity.
const maxName = 256

// A report's samples are concatenated. Each is the side as one byte, followed by four fields: the other service, the subset, the
// linked service and the packed figures. The other service consists of three fields: its name, datacenter and peer. A field is its
// length as a uvarint, followed by its bytes.

// packedSample refers to the parts of one sample in a report.
type packedSample struct {
	side                           telemetry.Side
	other, subset, linked, figures []byte
}

func appendField[T string | []byte](to []byte, field T) []byte {
	return append(binary.AppendUvarint(to, uint64(len(field))), field...)
}

// cutFields reads consecutive fields, and returns the bytes that follow them.
func cutFields(data []byte, fields ...*[]byte) (rest []byte, ok bool) {
	for _, field := range fields {
		length, size := binary.Uvarint(data)
		if size <= 0 || length > uint64(len(data)-size) {
			return nil, false
		}
		*field, data = data[size:size+int(length)], data[size+int(length):]
	}
	return data, true
}

// appendLabels appends all parts of a sample except its figures.
func appendLabels(to []byte, s *telemetry.Sample) []byte {
	var other [64]byte
	to = appendField(append(to, byte(s.Side)), appendService(other[:0], s.Other))
	return appendField(appendField(to, s.Subset), s.Linked)
}

// cut reads the first sample of data, which must not be empty.
func (p *packedSample) cut(data []byte) (rest []byte, ok bool) {
	p.side = telemetry.Side(data[0])
	return cutFields(data[1:], &p.other, &p.subset, &p.linked, &p.figures)
}

func appendService(to []byte, s telemetry.Service) []byte {
	return appendField(appendField(appendField(to, s.Name), s.Datacenter), s.Peer)
}

// parseService accepts only the one encoding that an agent produces for a service, so that the bytes can serve as its key.
func parseService(packed []byte, datacenter string) (telemetry.Service, bool) {
	var name, dc, peer []byte
	if _, ok := cutFields(packed, &name, &dc, &peer); !ok || len(packed) > 4*maxName {
		return telemetry.Service{}, false
	}
	s := canonical(telemetry.Service{Name: string(name), Datacenter: string(dc), Peer: string(peer)}, datacenter)
	return s, validService(s) && string(appendService(nil, s)) == string(packed)
}

// canonical omits the datacenter of a local service and of a peer's service.
func canonical(s telemetry.Service, datacenter string) telemetry.Service {
	if s.Datacenter = identity.Fold(s.Datacenter); s.Datacenter == datacenter || s.Peer != "" {
		s.Datacenter = ""
	}
	return s
}

func validService(s telemetry.Service) bool {
	return validName(s.Name) && validName(s.Datacenter) && validName(s.Peer)
}

// validName accepts the empty name.
func validName(name string) bool {
	return len(name) <= maxName && utf8.ValidString(name) && !strings.ContainsFunc(name, unicode.IsControl)
}
