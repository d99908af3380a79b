package runs

import "convoy/api"

// Readable wraps a callback of Reader.Logs that shows the lines to people. A local run has no
// coordinators, so its lines lose the replica's name, and its leader is mentioned only if another takes over.
func Readable(from Reader, see func(*api.LogLine) error) func(*api.LogLine) error {
	if _, local := from.(*Folders); !local {
		return see
	}
	return func(l *api.LogLine) error {
		if before, leads := l.Led(); leads && (before == "" || before == l.GetReplica()) {
			return nil
		}
		return see(&api.LogLine{UnixNanos: l.GetUnixNanos(), Text: l.GetText(), Ending: l.GetEnding()})
	}
}
