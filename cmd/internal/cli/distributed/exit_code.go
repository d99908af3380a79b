package distributed

import (
	"fmt"
	"io"
	"os"
	"path/filepath"

	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/launcher"
	"convoy/internal/formats/rundir"
)

// exitFile has the run's exit code while no task trains it. Batch scripts read it, because a launcher
// reports a killed task even if the others have saved or finished the run.
func (p *process) exitFile() string { return filepath.Join(p.Dir, rundir.Tasks, "exit-code") }

// recordExit opens the file with a flag that says whether to replace it.
func (p *process) recordExit(o *launcher.Outcome, flag int) {
	if f, err := os.OpenFile(p.exitFile(), os.O_WRONLY|os.O_CREATE|flag, 0o666); err == nil {
		_, _ = fmt.Fprintln(f, cli.Exit("", io.Discard, o.Err())) // without it, the launcher's code counts
		_ = f.Close()
	}
}

func (p *process) forgetExit() { _ = os.Remove(p.exitFile()) } // a new run has none
