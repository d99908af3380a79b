package cli

import (
	"runtime"
	"runtime/debug"

	"github.com/spf13/cobra"

	"convoy/job"
)

// Build is what `version -o json` prints.
type Build struct {
	Program           string `json:"program"`
	Release           string `json:"release"`
	ArithmeticVersion int    `json:"arithmetic_version"`
	Go                string `json:"go_version"`
	OS                string `json:"os"`
	Arch              string `json:"arch"`
}

// Version returns the command that prints the release.
func Version(program string) *cobra.Command {
	var output Output
	return output.With(&cobra.Command{
		Use:   "version",
		Short: "Print the release and its arithmetic version",
		Long: `Prints Convoy's version, the Go version that built it, and the arithmetic
version, which identifies how results are computed and rounded. All processes of
a cluster need the same arithmetic version to get bit-identical results.
--version does the same as this command.`,
		Example: "  " + program + " version",
		Args:    cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			b := Build{program, Release(), job.ArithmeticVersion, runtime.Version(), runtime.GOOS, runtime.GOARCH}
			return output.Print(c, b, "%s %s, arithmetic version %d, %s %s/%s", b.Program, b.Release, b.ArithmeticVersion, b.Go, b.OS, b.Arch)
		},
	})
}

// version is that of tools/version.sh. The linker sets it for packages and images.
var version string

// Release returns version, or else the module's version or revision that Go has recorded.
func Release() string {
	if version != "" {
		return version
	}
	info, found := debug.ReadBuildInfo()
	if !found {
		return "unknown"
	}
	if v := info.Main.Version; v != "" && v != "(devel)" {
		return v
	}
	for _, s := range info.Settings {
		if s.Key == "vcs.revision" {
			return s.Value[:min(12, len(s.Value))]
		}
	}
	return "development build"
}
