package objects

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"os"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/smithy-go/logging"

	"convoy/internal/system/bounded"
	"convoy/internal/system/download"
	"convoy/internal/system/failure"
)

const (
	defaultRegion = "us-east-1" // other servers accept it, and Amazon answers with the right one
	connections   = 128         // that stay open
	noSign        = "AWS_NO_SIGN_REQUEST"
)

// load reads the environment and the profile. It makes no request.
func load(ctx context.Context) (aws.Config, error) {
	options := []func(*config.LoadOptions) error{
		config.WithLogger(logging.Nop{}), config.WithDefaultRegion(defaultRegion),
		config.WithHTTPClient(awshttp.NewBuildableClient().WithTransportOptions(func(t *http.Transport) {
			t.MaxIdleConns, t.MaxIdleConnsPerHost = connections, connections
			t.OnProxyConnectResponse = download.CheckTunnel
		})),
		config.WithCredentialsCacheOptions(func(o *aws.CredentialsCacheOptions) { o.ExpiryWindow = 0 }), // keyring needs their true end
	}
	switch value := os.Getenv(noSign); strings.ToLower(value) { // GDAL's variable, with its values
	case "yes", "true", "on", "1":
		options = append(options, config.WithCredentialsProvider(aws.AnonymousCredentials{}))
	case "no", "false", "off", "0", "":
	default:
		return aws.Config{}, failure.Usagef("%s is %q: set it to yes or no", noSign, value)
	}
	loaded, err := config.LoadDefaultConfig(ctx, options...)
	if missing, is := errors.AsType[config.SharedConfigProfileNotExistError](err); is {
		return loaded, failure.Usagef("there is no AWS profile %q: check AWS_PROFILE and ~/.aws/config", missing.Profile)
	}
	if err != nil {
		return loaded, failure.Usagef("read the settings for S3: %v: check the AWS_* variables and ~/.aws/config", err)
	}
	return loaded, nil
}

// certificatesVariable returns the variable that names the trusted certificate authorities. If AWS_CA_BUNDLE is
// set, the SDK trusts no others.
func certificatesVariable() string {
	if os.Getenv("AWS_CA_BUNDLE") != "" {
		return "AWS_CA_BUNDLE"
	}
	return download.CertificatesVariable
}

// variablesOfAWS returns all AWS_* variables, for comparison.
func variablesOfAWS() string {
	return strings.Join(slices.DeleteFunc(os.Environ(), func(v string) bool { return !strings.HasPrefix(v, "AWS_") }), "\x00")
}

// addressingStyle returns the profile's addressing_style, which the SDK does not read. As for the AWS
// CLI, it is indented below the key s3. Every value but path and virtual means auto.
func addressingStyle() string {
	env, err := config.NewEnvConfig()
	if err != nil {
		return "" // load reports it
	}
	content, _ := bounded.ReadFile(cmp.Or(env.SharedConfigFile, config.DefaultSharedConfigFilename()), bounded.Small) // the SDK too takes an unreadable file for empty
	profile := cmp.Or(env.SharedConfigProfile, config.DefaultSharedConfigProfile)
	var style, section, parent string
	parentIndent := 0
	for line := range strings.Lines(strings.TrimPrefix(string(content), "\ufeff")) {
		if comment := strings.IndexAny(line, "#;"); comment >= 0 {
			line = line[:comment]
		}
		indent := len(line) - len(strings.TrimLeft(line, " \t"))
		line = strings.TrimSpace(line)
		key, value, isSetting := strings.Cut(strings.ToLower(line), "=")
		key = strings.TrimSpace(key)
		switch {
		case strings.HasPrefix(line, "["):
			section, parent = profileOf(strings.Trim(line, "[]")), ""
		case !isSetting:
		case parent == "" || indent <= parentIndent:
			parent, parentIndent = key, indent
		case section == profile && parent == "s3" && key == "addressing_style":
			style = strings.Trim(value, " \t\"'")
		}
	}
	return style
}

// profileOf returns the profile that a section of the config file describes, or "".
func profileOf(section string) string {
	section = strings.TrimSpace(section)
	if name, is := strings.CutPrefix(section, "profile"); is && name != strings.TrimSpace(name) {
		return strings.Trim(name, " \t\"'")
	}
	if section == config.DefaultSharedConfigProfile {
		return section
	}
	return ""
}
