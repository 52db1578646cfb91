package ui

import (
	"fmt"
	"net/http"
	"time"
)

// versionOfTexts returns the version of something that has no index of its own.
func versionOfTexts(texts ...string) string { return valueDigest(fmt.Sprintf("%q", texts)) }

// writeHere sends a change to the agent that serves the page. Without a leader, the agent applies it and then waits a few seconds for the
// catalog, so the page's timeout would report a success as a failure.
func (r *pageRequest) writeHere(path, id string, params ...string) error {
	r.until = time.Time{}
	return r.write(http.MethodPut, nil, nil, path, id, params...)
}

// doneHere is done for a change that may have gone through writeHere.
func (r *pageRequest) doneHere(text string) {
	if r.leader == leaderLost {
		text += " Only this agent has the change until a leader records it in the catalog."
	}
	r.done(text)
}
