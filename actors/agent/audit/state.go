package audit

import (
	"bytes"
	"encoding/json"
	"strconv"
	"time"

	"github.com/actor-consul/consul/messages"
)

// appendLines appends one line of JSON for each request. The fields are those of Consul Enterprise, for programs that read its log.
// Encoding them through reflection would be a twentieth of a small request's CPU time.
func appendLines(b []byte, requests []messages.RecordRequest, now time.Time) []byte {
	createdAt := now.Format(time.RFC3339Nano)
	for i := range requests {
		r := &requests[i]
		b = appendField(b, `{"created_at":`, createdAt)
		b = append(b, `,"event_type":"audit","payload":{"version":"1","type":"HTTPEvent","timestamp":"`...)
		b = r.Received.AppendFormat(b, time.RFC3339Nano)
		b = appendField(b, `","auth":{"accessor_id":`, r.Accessor)
		b = appendField(b, `},"request":{"operation":`, r.Method)
		b = appendField(b, `,"endpoint":`, r.URL)
		b = appendField(b, `,"remote_addr":`, r.From)
		b = appendField(b, `,"user_agent":`, r.UserAgent)
		b = appendField(b, `,"host":`, r.Host)
		b = appendObjects(b, r)
		b = append(b, `},"response":{"status":"`...)
		b = strconv.AppendInt(b, int64(r.Status), 10)
		b = append(b, `"},"stage":"OperationComplete"}}`+"\n"...)
	}
	return b
}

// appendObjects appends the fields about a request's objects, which Consul Enterprise does not have.
func appendObjects(b []byte, r *messages.RecordRequest) []byte {
	prefix := `,"objects":[{"type":`
	for _, o := range r.Objects {
		b, prefix = appendField(b, prefix, o.Type), `},{"type":`
		for _, f := range [...]struct{ prefix, value string }{
			{`,"verb":`, o.Verb}, {`,"name":`, o.Name}, {`,"id":`, o.ID}, {`,"node":`, o.Node}, {`,"source":`, o.Source}, {`,"datacenter":`, o.Datacenter},
		} {
			if f.value != "" {
				b = appendField(b, f.prefix, f.value)
			}
		}
	}
	if len(r.Objects) > 0 {
		b = append(b, "}]"...)
	}
	if r.Omitted > 0 {
		b = strconv.AppendInt(append(b, `,"objects_omitted":`...), int64(r.Omitted), 10)
	}
	return b
}

// appendField appends a prefix as it is, and a value as a JSON string.
func appendField(b []byte, prefix, value string) []byte {
	b = append(b, prefix...)
	if !needsEscapes(value) {
		return append(append(append(b, '"'), value...), '"')
	}
	out := bytes.NewBuffer(b)
	enc := json.NewEncoder(out)
	enc.SetEscapeHTML(false) // the & of a URL stays readable
	_ = enc.Encode(value)    // a string always can be encoded
	return bytes.TrimSuffix(out.Bytes(), newline)
}

var newline = []byte{'\n'}

func needsEscapes(s string) bool {
	for _, c := range []byte(s) {
		if c < ' ' || c > '~' || c == '"' || c == '\\' {
			return true
		}
	}
	return false
}
