package datacmd

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/inputs"
	"convoy/cmd/internal/cli/outfile"
	"convoy/cmd/internal/cli/progress"
	"convoy/internal/data/fetch"
	"convoy/internal/prepare"
	"convoy/internal/runs/protected"
	"convoy/internal/system/failure"
	"convoy/internal/system/host"
	"convoy/internal/system/platform"
	"convoy/internal/text"
	"convoy/internal/text/layout"
)

func fetchCommand() *cobra.Command {
	var f inputs.FetchFlags
	c := &cobra.Command{
		Use:   "fetch " + strings.Join(prepare.FetchNames(), "|"),
		Short: "Download a published data set",
		Long: `Downloads a data set from its publisher and checks the digest of every file.
` + "`train NAME`" + ` then finds it. The files go to the folder that the variable
` + prepare.DatasetsVariable + ` names, by default convoy/datasets in the user's cache folder.
Files that are already there are not fetched again, and an interrupted download
continues where it stopped. The command uses HTTPS_PROXY and HTTP_PROXY.`,
		Example: `  coordinator data fetch fashion-mnist
  coordinator train fashion-mnist
  coordinator data fetch cifar10 -o ~/cifar10 --mirror https://example.org/cifar`,
		Args: cli.One("the set's name: " + strings.Join(prepare.FetchNames(), ", ")),
		RunE: func(c *cobra.Command, args []string) error { return fetchSet(c, f, args[0]) },
	}
	f.Out.Flag(c, "folder to download into")
	c.Flags().StringVar(&f.Mirror, "mirror", "", "base URL of a mirror to download from instead of the publisher")
	progress.Flag(c)
	return c
}

// FetchJSON is what `data fetch -o json` prints.
type FetchJSON struct {
	Data       string   `json:"data"`
	Folder     string   `json:"folder"`
	Files      []string `json:"files"`
	Downloaded []string `json:"downloaded"` // without those that were already there
	Bytes      int64    `json:"bytes"`      // downloaded
}

func fetchSet(c *cobra.Command, f inputs.FetchFlags, name string) error {
	set, found := fetch.Find(prepare.Fetchable(), name)
	if !found {
		near := text.ClosestWord(name, prepare.FetchNames())
		did := text.If(near != "", fmt.Sprintf(" (did you mean %s?)", near))
		return failure.Usagef("data set %q cannot be fetched%s: choose one of %s, or download it yourself and name its folder with --data-dir",
			name, did, strings.Join(prepare.FetchNames(), ", "))
	}
	dir := f.Out.Path
	if err := protected.CheckFolder(dir); err != nil {
		return err
	}
	if dir == "" {
		var err error
		if dir, err = prepare.FetchedDir(set.Name); err != nil {
			return err
		}
	}
	if err := outfile.CheckKept(c, dir); err != nil {
		return err
	}
	got, err := inputs.FetchInto(c, set, dir, f)
	if err != nil {
		return err
	}
	if f.Out.Output == cli.JSON {
		return cli.WriteJSON(c.OutOrStdout(), FetchJSON{set.Name, dir, got.Files, got.Downloaded, got.Bytes})
	}
	what := host.Bytes(got.Bytes) + ": " + strings.Join(got.Downloaded, ", ")
	if len(got.Downloaded) == 0 {
		what = "was there already"
	}
	train := "coordinator train --data " + set.Name
	train += text.If(f.Out.Path != "", " --data-dir "+platform.Quote(dir))
	return layout.Pairs(c.OutOrStdout(), [][]string{{"data set", set.Name}, {"fetched", what}, {"folder", layout.Whole(dir)}, {"train on it", layout.Whole(train)}})
}
