package transport

// decision says what happens to a new connection.
type decision int

const (
	serve  decision = iota // serve its requests
	refuse                 // answer its first request with status 429 and the reason, then close it
	drop                   // close it or an unused connection, because the client is too far beyond the limit
)

// maxRefused is how many connections beyond the limit a client may have open that still get
// an answer with the reason.
const maxRefused = 50

// decide returns what to do with a new connection. open is the number of connections of the
// client, the new one included. A limit of 0 means no limit.
func decide(open, limit int) decision {
	switch {
	case limit <= 0 || open <= limit:
		return serve
	case open <= limit+maxRefused:
		return refuse
	default:
		return drop
	}
}

// tokenShare returns how many connections each token may have even though its address has reached the limit.
func tokenShare(limit int) int { return max(limit/16, 1) }
