package help

import (
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// A Group is a heading under which --help lists flags. It is also a section of
// docs/reference/commands.md, if several commands share its flags.
type Group string

// The groups.
const (
	TrainingData Group = "Training data"
	Network      Group = "Network"
	Training     Group = "Training"
	Optimizer    Group = "Optimizer"
	JobFile      Group = "Job file"
	Distributed  Group = "Distributed training"
	Measurement  Group = "Measurement"
	Faults       Group = "Fault"
	LocalCluster Group = "Local cluster"
	Accuracy     Group = "Time to accuracy"
	Import       Group = "Import"
	Model        Group = "Model"
	Images       Group = "Image"
	Server       Group = "Inference server"
	Membership   Group = "Membership"
	Addresses    Group = "Address"
	Storage      Group = "Storage"
	Performance  Group = "Performance"
	Output       Group = "Output"
	WebUI        Group = "Web UI"
	Monitoring   Group = "Monitoring"
	Data         Group = "Data set"
	Labels       Group = "Label and layout"
	Connection   Group = "Cluster connection"
	Security     Group = "Security"
	Logging      Group = "Logging"
	General      Group = "General"
)

// groups has the order of the help. Flags without a group come first.
var groups = []Group{
	"", TrainingData, Network, Training, Optimizer, JobFile, Distributed, Measurement, Faults, LocalCluster, Accuracy,
	Import, Model, Images, Server, Membership, Addresses, Storage, Performance, Output, WebUI, Monitoring,
	Data, Labels, Connection, Security, Logging, General,
}

// The annotations of flags and commands.
const (
	groupAnnotation    = "convoy_group"    // a flag's Group
	commonAnnotation   = "convoy_common"   // the names of a command's common flags
	positionAnnotation = "convoy_position" // a command's position in its parent's list
)

// Add puts flags into the group. It panics if one of them is not defined.
func (g Group) Add(flags *pflag.FlagSet, names ...string) {
	for _, name := range names {
		if err := flags.SetAnnotation(name, groupAnnotation, []string{string(g)}); err != nil {
			panic(err)
		}
	}
}

// Hide keeps flags out of the help of a command that accepts them, but has little or no use for them. They may be
// its parent's. It panics if one of them is not defined.
func Hide(c *cobra.Command, names ...string) {
	for _, name := range names {
		if c.Flags().Lookup(name) == nil { // the other subcommands share the parent's flag
			c.Flags().AddFlag(new(*c.Flag(name)))
		}
		c.Flags().Lookup(name).Hidden = true
	}
}

func groupOf(f *pflag.Flag) Group { return Group(strings.Join(f.Annotations[groupAnnotation], "")) }

func (g Group) heading() string {
	if g == "" {
		return "Flags"
	}
	return string(g) + " flags"
}

// Common names the flags that most users of a command need, the most important first. Call it for
// a command whose whole help does not fit a screen. Its -h then shows only these flags, the first
// paragraph of Long and the first three examples. All its other flags need a Group.
func Common(c *cobra.Command, names ...string) {
	annotate(c, commonAnnotation, strings.Join(names, " "))
}

func commonOf(c *cobra.Command) []string { return strings.Fields(c.Annotations[commonAnnotation]) }

// AddCommands adds subcommands, which the help lists in this order under "TITLE commands".
// A command with a single list needs no title.
func AddCommands(parent *cobra.Command, title string, commands ...*cobra.Command) {
	if title != "" {
		parent.AddGroup(&cobra.Group{ID: title, Title: title + " commands"})
		parent.SetHelpCommandGroupID(title) // help ends the last list
	}
	for _, c := range commands {
		c.GroupID = title
		annotate(c, positionAnnotation, strconv.Itoa(len(parent.Commands())))
		parent.AddCommand(c)
	}
}

// positionOf puts commands that cobra adds, such as help, last.
func positionOf(c *cobra.Command) int {
	if position, err := strconv.Atoi(c.Annotations[positionAnnotation]); err == nil {
		return position
	}
	return len(c.Parent().Commands())
}

func annotate(c *cobra.Command, key, value string) {
	if c.Annotations == nil {
		c.Annotations = map[string]string{}
	}
	c.Annotations[key] = value
}
