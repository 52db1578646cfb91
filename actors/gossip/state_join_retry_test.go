package gossip

import (
	"testing"
	"time"
)

func TestJoinPhases(t *testing.T) {
	var (
		noList   = joinInput{}
		onlyOne  = joinInput{startList: true, asked: 1}
		alone    = joinInput{retryList: true, lacksServers: true, asked: 2}
		first    = joinInput{retryList: true, joinFirst: true, asked: 2}
		itself   = joinInput{retryList: true, asked: 2, reached: 1}
		joined   = joinInput{startList: true, retryList: true, asked: 2, reached: 1, known: 1, alive: 1}
		joinOnly = joinInput{startList: true, lacksServers: true, mayMove: true}

		nothing, now = joinStep{}, joinStep{action: joinNow}
		later        = joinStep{action: joinLater, wait: time.Second}
		search       = joinStep{action: searchLater, wait: time.Second}
	)
	for name, tt := range map[string]struct {
		from  joinPhase
		event joinEvent
		in    joinInput
		to    joinPhase
		want  joinStep
	}{
		"no list":                    {joinOpening, poolOpened, noList, joinSettled, nothing.withReady()},
		"retry_join":                 {joinOpening, poolOpened, alone, joinTrying, now.withReady()},
		"no search before the start": {joinOpening, viewPublished, alone, joinOpening, nothing},

		"-join":                       {joinOpening, poolOpened, onlyOne, joinStarting, joinStep{action: joinStartList}},
		"-join succeeds":              {joinStarting, startJoinEnded, joinInput{startList: true, reached: 1}, joinSettled, nothing.withReady()},
		"-join, then retry_join":      {joinStarting, startJoinEnded, joined, joinTrying, now.withReady()},
		"-join fails":                 {joinStarting, startJoinEnded, onlyOne, joinTrying, now.withReady()},
		"-join is slow":               {joinStarting, startJoinSlow, onlyOne, joinSettled, nothing.withReady()},
		"-join fails late":            {joinSettled, startJoinEnded, onlyOne, joinWaiting, later},
		"-join fails during attempt":  {joinTrying, startJoinEnded, alone, joinOutdated, nothing},
		"-join succeeds late":         {joinWaiting, startJoinEnded, joined, joinWaiting, nothing},
		"-join's timer after its end": {joinTryingFirst, startJoinSlow, first, joinTryingFirst, nothing},

		"join first":            {joinOpening, poolOpened, first, joinTryingFirst, joinStep{action: joinFirst}},
		"join first, no list":   {joinOpening, poolOpened, joinInput{joinFirst: true}, joinSettled, nothing.withReady()},
		"join first is slow":    {joinTryingFirst, joinFirstSlow, first, joinTrying, nothing.withReady()},
		"join first fails":      {joinTryingFirst, attemptEnded, first, joinWaiting, later.withReady()},
		"join first succeeds":   {joinTryingFirst, attemptEnded, joined, joinSettled, nothing.withReady()},
		"ready is not repeated": {joinTrying, joinFirstSlow, first, joinTrying, nothing},

		"success":                  {joinTrying, attemptEnded, joined, joinSettled, nothing},
		"failure":                  {joinTrying, attemptEnded, alone, joinWaiting, later},
		"only itself":              {joinTrying, attemptEnded, itself, joinWaiting, later},
		"retry":                    {joinWaiting, attemptDue, alone, joinTrying, now},
		"no retry while leaving":   {joinWaiting, attemptDue, noList, joinSettled, nothing},
		"one attempt at a time":    {joinTrying, attemptDue, alone, joinTrying, nothing},
		"no search while retrying": {joinWaiting, viewPublished, alone, joinWaiting, nothing},
		"no search after failing":  {joinFailed, viewPublished, alone, joinFailed, nothing},

		"servers are present":   {joinSettled, viewPublished, joined, joinSettled, nothing},
		"servers are missing":   {joinSettled, viewPublished, alone, joinSearching, search},
		"nowhere to search":     {joinSettled, viewPublished, joinInput{startList: true, lacksServers: true}, joinSettled, nothing},
		"one search at a time":  {joinSearching, viewPublished, alone, joinSearching, nothing},
		"search is due":         {joinSearching, attemptDue, alone, joinSearching, joinStep{action: searchNow}},
		"search fails":          {joinSearching, searchEnded, alone, joinSearching, search},
		"search succeeds":       {joinSearching, searchEnded, joined, joinSettled, nothing},
		"servers have returned": {joinSearching, attemptDue, joined, joinSettled, nothing},

		"reload while trying":      {joinTrying, listReloaded, alone, joinOutdated, nothing},
		"outdated result":          {joinOutdated, attemptEnded, joined, joinTrying, now},
		"reload while waiting":     {joinWaiting, listReloaded, alone, joinTrying, now},
		"reload while settled":     {joinSettled, listReloaded, joined, joinTrying, now},
		"reload while searching":   {joinSearching, listReloaded, alone, joinTrying, now},
		"search ends after reload": {joinWaiting, searchEnded, alone, joinWaiting, nothing},
		"reload removes the list":  {joinWaiting, listReloaded, noList, joinSettled, nothing},

		"a client searches -join": {joinSettled, viewPublished, joinOnly, joinSearching, search},

		"restart during -join":  {joinStarting, actorStarted, noList, joinOpening, nothing},
		"restart":               {joinSearching, actorStarted, noList, joinReopening, nothing},
		"restart skips -join":   {joinReopening, poolOpened, onlyOne, joinSettled, nothing.withReady()},
		"restart does not wait": {joinReopening, poolOpened, first, joinTrying, now.withReady()},
	} {
		plan := newRetryPlan(time.Minute, 0)
		r := joinRetry{phase: tt.from, configured: plan, plan: plan}
		got := r.on(tt.event, tt.in)
		if got != tt.want || r.phase != tt.to {
			t.Errorf("%s: phase %d with %+v, want %d with %+v", name, r.phase, got, tt.to, tt.want)
		}
	}
}

// Each case has one event between two failed attempts, with retry_max = 2.
func TestJoinPhaseAtRetryMax(t *testing.T) {
	for name, tt := range map[string]struct {
		event        joinEvent
		known, alive int
		to           joinPhase
		want         joinAction
	}{
		"always alone":        {viewPublished, 0, 0, joinFailed, stopAgent},
		"was in a pool":       {viewPublished, 1, 0, joinSettled, noJoin},
		"is in a pool":        {viewPublished, 1, 1, joinSettled, stayInPool},
		"met another cluster": {foreignMet, 0, 0, joinSettled, noJoin},
		"new keys":            {keysChanged, 0, 0, joinWaiting, joinLater},
		"new list":            {listReloaded, 0, 0, joinWaiting, joinLater},
	} {
		r, in := joinRetry{configured: newRetryPlan(time.Second, 2)}, joinInput{retryList: true, asked: 1}
		for _, event := range []joinEvent{actorStarted, poolOpened, attemptEnded} {
			r.on(event, in)
		}
		r.on(tt.event, joinInput{retryList: true, known: tt.known})
		r.on(attemptDue, in)
		in.alive = tt.alive
		got := r.on(attemptEnded, in)
		if got.action != tt.want || r.phase != tt.to {
			t.Errorf("%s: phase %d with %+v, want %d with action %d", name, r.phase, got, tt.to, tt.want)
		}
	}
}
