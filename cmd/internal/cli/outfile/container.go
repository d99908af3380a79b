package outfile

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"convoy/internal/runs/protected"
	"convoy/internal/system/bounded"
	"convoy/internal/system/failure"
	"convoy/internal/system/platform"
)

// MountsVariable says that the command runs in a container that is removed afterwards. It names the
// container's mount table. deploy/compose.yml sets it for its client.
const MountsVariable = "CONVOY_MOUNTS"

// mounts says for each mount point whether its files outlast the container.
type mounts map[string]bool

type mountsKey struct{}

// InContainer calls run. If MountsVariable is set, run's context makes Claim and CheckKept refuse
// paths that vanish with the container, and an error about an input there gets its cause.
func InContainer(ctx context.Context, args []string, run func(context.Context) error) error {
	table := os.Getenv(MountsVariable)
	if table == "" {
		return run(ctx)
	}
	text, err := bounded.ReadFile(table, bounded.Large())
	if err != nil {
		return failure.Usagef("%s: %w: set it to /proc/self/mountinfo, or unset it", MountsVariable, err)
	}
	// The processes that a benchmark starts write temporary folders on purpose.
	if err := os.Unsetenv(MountsVariable); err != nil {
		return err
	}
	m := parseMounts(string(text))
	return m.explain(run(context.WithValue(ctx, mountsKey{}, m)), args)
}

var (
	// Docker keeps an anonymous volume, and files such as /etc/hosts, in a folder named by an ID.
	ofContainer = regexp.MustCompile(`/(volumes|containers)/[0-9a-f]{64}/[^/]+$`)
	ofKernel    = regexp.MustCompile(`^/(dev|proc|sys)(/|$)`)
	unescape    = strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`)
)

// parseMounts reads the format of proc_pid_mountinfo(5). A later mount hides an earlier one.
func parseMounts(table string) mounts {
	m := mounts{}
	for line := range strings.Lines(table) {
		// 612 590 8:1 /home/ada/photos /work rw,relatime - ext4 /dev/sda1 rw
		if fields := strings.Split(line, " "); len(fields) > 4 {
			source, point := fields[3], unescape.Replace(fields[4])
			inMemory := source == "/" && ofKernel.MatchString(point)
			m[point] = point != "/" && !inMemory && !ofContainer.MatchString(source)
		}
	}
	return m
}

// keeps reports whether a resolved path outlasts the container.
func (m mounts) keeps(place string) bool {
	for {
		if kept, found := m[place]; found || filepath.Dir(place) == place {
			return kept
		}
		place = filepath.Dir(place)
	}
}

// outside reports whether a path leads out of the mounted folders, and to which place.
func (m mounts) outside(path string) (place string, out bool) {
	place, err := protected.Resolve(path)
	return place, err == nil && !m.keeps(place) // using the path reports other errors
}

const howToMount = "with `docker compose run --volume /FOLDER:/FOLDER …`, and use its absolute path"

var errLost = errors.New("would be deleted with the container, which shares only the current folder with the host")

func lost(path, place string) error {
	name := platform.Quote(path)
	if place != path {
		name += ", which leads to " + platform.Quote(place) + ","
	}
	return failure.Usagef("%s %w: name a path in that folder, or mount another %s", name, errLost, howToMount)
}

// CheckKept returns an error if a folder would vanish with c's container. Call it before the work,
// for each folder that c creates or fills. It ignores empty names.
func CheckKept(c *cobra.Command, folders ...string) error {
	m, confined := mountsOf(c)
	for _, folder := range folders {
		if !confined || folder == "" {
			continue
		}
		// filepath.Join cleans link/.. away, whereas the system follows the link.
		for _, path := range []string{folder, filepath.Clean(folder)} {
			if place, out := m.outside(path); out {
				return lost(folder, place)
			}
		}
	}
	return nil
}

// checkFileKept is CheckKept for a file. Its folder counts, because the file is replaced by renaming.
func checkFileKept(c *cobra.Command, path string) error {
	m, confined := mountsOf(c)
	if !confined {
		return nil
	}
	if place, err := protected.Resolve(path); err == nil && !m.keeps(filepath.Dir(place)) {
		return lost(path, place)
	}
	return nil
}

// InComposeClient reports whether c runs with MountsVariable set.
func InComposeClient(c *cobra.Command) bool {
	_, confined := mountsOf(c)
	return confined
}

func mountsOf(c *cobra.Command) (m mounts, confined bool) {
	if ctx := c.Context(); ctx != nil {
		m, confined = ctx.Value(mountsKey{}).(mounts)
	}
	return m, confined
}

// word matches a quoted or a plain word of a message, without the punctuation after it.
var word = regexp.MustCompile(`\B'[^']*'|"[^"]*"|[^\s=('"]*[^\s=('":;,)]`)

// explain adds the cause to an error that names an input outside the mounted folders. Inputs come
// from flags, job files, tables and links, so it looks at the message instead of at each of those.
func (m mounts) explain(err error, args []string) error {
	if err == nil || errors.Is(err, errLost) {
		return err
	}
	message := err.Error()
	var words []string
	for _, arg := range args {
		if _, value, found := strings.Cut(arg, "="); found && strings.HasPrefix(arg, "-") {
			arg = value
		}
		if strings.Contains(message, arg) {
			words = append(words, arg)
		}
		if strings.Contains(arg, " ") { // its parts are not paths
			message = strings.ReplaceAll(message, arg, " ")
		}
	}
	if errors.Is(err, failure.ErrUsage) { // other errors may name temporary files
		for _, w := range word.FindAllString(message, -1) {
			words = append(words, strings.Trim(w, `'"`))
		}
	}
	if !slices.ContainsFunc(words, m.hides) {
		return err
	}
	return fmt.Errorf("%w; the container sees only the host's current folder: mount another %s", err, howToMount)
}

// hides reports whether the host may have something else at a path than the container has. That
// includes the image's own folders, such as /data and /tmp, but not its files and devices.
func (m mounts) hides(path string) bool {
	info, err := os.Stat(path)
	_, out := m.outside(path)
	return out && (err != nil || info.IsDir())
}
