package messages

// RunJob asks to run the program of a `consul exec`.
//
// From:  event
// Reply: none; whoever has fired the event reads acknowledgement, output and exit code in the key-value store
type RunJob struct {
	ToJob
	EventID string
	Payload []byte // of the event: where the job is in the key-value store
}
