package agent

import (
	"os"
	"syscall"

	"golang.org/x/sys/windows/svc"
)

// windowsService is this process for the service manager of Windows. A request to stop becomes
// the signal TERM, and one to read changed parameters becomes HUP.
type windowsService struct {
	signals *signals
	ended   chan struct{} // closed when the agent has stopped
}

// serveWindows connects the signals with the service manager of Windows, if that has started
// this process. The returned function reports the end of the agent. It does not report a
// failure: the service manager does what is configured for failures when the process ends
// without a report.
func serveWindows(s *signals) (report func(failure error)) {
	if is, err := svc.IsWindowsService(); err != nil || !is {
		return func(error) {}
	}
	if null, err := os.OpenFile(os.DevNull, os.O_WRONLY, 0); err == nil {
		os.Stdout = null // a service has no output, so every line would count as dropped
	}
	service := &windowsService{signals: s, ended: make(chan struct{})}
	reported := make(chan struct{})
	go func() {
		defer close(reported)
		_ = svc.Run("", service) // it fails if the service manager has ended: then there is nobody to report to
	}()
	return func(failure error) {
		if failure == nil {
			close(service.ended)
			<-reported
		}
	}
}

// Execute implements svc.Handler.
func (w *windowsService) Execute(_ []string, requests <-chan svc.ChangeRequest, status chan<- svc.Status) (bool, uint32) {
	status <- svc.Status{State: svc.Running, Accepts: svc.AcceptStop | svc.AcceptShutdown | svc.AcceptParamChange}
	for {
		select {
		case r := <-requests:
			w.handle(r, status)
		case <-w.ended:
			return false, 0
		}
	}
}

func (w *windowsService) handle(r svc.ChangeRequest, status chan<- svc.Status) {
	switch r.Cmd {
	case svc.Stop, svc.Shutdown:
		status <- svc.Status{State: svc.StopPending, WaitHint: uint32(stopDeadline.Milliseconds())}
		send(w.signals.stop, syscall.SIGTERM)
	case svc.ParamChange:
		status <- r.CurrentStatus
		send(w.signals.reload, syscall.SIGHUP)
	default:
		status <- r.CurrentStatus
	}
}

// send drops a signal if as many wait already, as package signal does.
func send(to chan<- os.Signal, sig os.Signal) {
	select {
	case to <- sig:
	default:
	}
}
