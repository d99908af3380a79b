package objects

import (
	"errors"
	"fmt"
	"os/exec"

	"github.com/aws/aws-sdk-go-v2/aws"
)

// A source is where credentials come from, and what its user can do about them.
type source struct {
	name  string // completes "the credentials from"
	check string // completes "check", when they are wrong
	renew string // the remedy when they have expired, or when the source fails

	fixed      bool // it cannot give other credentials while the process runs
	lastResort bool // the SDK asks it because nothing else is configured
}

const anyCredentials = "AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or AWS_PROFILE"

var (
	unsigned  = source{fixed: true}
	variables = source{
		name: "the environment", check: "AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and AWS_SESSION_TOKEN", fixed: true,
		renew: "set AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and AWS_SESSION_TOKEN again, or unset them and use a profile or a role, which can be renewed",
	}
	profileKeys = source{name: "the profile's file", check: "AWS_PROFILE and the profile's keys", renew: "write new keys to that file"}
	process     = source{name: "the profile's credential_process", check: "what that program prints", renew: "run that program to see what it needs"}
	login       = source{name: "the profile's login", check: "AWS_PROFILE and the profile's account and role", renew: "log in again with the AWS CLI"}
	webIdentity = source{
		name: "a web identity", check: "its role",
		renew: "check its role, and that the file of its token is kept up to date (AWS_WEB_IDENTITY_TOKEN_FILE or web_identity_token_file)",
	}
	container   = source{name: "the container's credentials endpoint", check: "the container's role", renew: "check the container's role, and the agent that serves that endpoint"}
	namedSource = source{name: "the profile's credential_source", check: "the profile's role_arn", renew: "check that source, and the profile's role_arn"}
	instance    = source{name: "the instance's role", check: "that role", renew: "check that role, and the instance's metadata service", lastResort: true}
)

var sources = map[aws.CredentialSource]source{
	aws.CredentialSourceEnvVars:              variables,
	aws.CredentialSourceProfile:              profileKeys,
	aws.CredentialSourceProcess:              process,
	aws.CredentialSourceSSO:                  login,
	aws.CredentialSourceSSOLegacy:            login,
	aws.CredentialSourceLogin:                login,
	aws.CredentialSourceEnvVarsSTSWebIDToken: webIdentity,
	aws.CredentialSourceProfileSTSWebIDToken: webIdentity,
	aws.CredentialSourceHTTP:                 container,
	aws.CredentialSourceProfileNamedProvider: namedSource,
	aws.CredentialSourceIMDS:                 instance,
}

// sourceOf describes a provider of the SDK. An assumed role has the remedies of the credentials that
// assume it.
func sourceOf(provider aws.CredentialsProvider) source {
	chain, is := provider.(aws.CredentialProviderSource)
	if !is || aws.IsCredentialsProvider(provider, aws.AnonymousCredentials{}) {
		return unsigned
	}
	steps := chain.ProviderSources()
	for _, step := range steps {
		if s, known := sources[step]; known {
			if steps[0] == aws.CredentialSourceProfileSourceProfile {
				s = source{name: "the role that is assumed with " + s.name, check: "the profile's role_arn", renew: s.renew + ", and check the profile's role_arn"}
			}
			return s
		}
	}
	return profileKeys
}

// fails says that a source has failed. It leaves out the error's text, which may quote credentials.
func (s source) fails(err error) string {
	why := ""
	if exit, is := errors.AsType[*exec.ExitError](err); is {
		why = fmt.Sprintf(" (%v)", exit.ProcessState)
	} else if a := answerOf(err); a.status != 0 {
		why = " (" + a.code + ")"
	}
	return fmt.Sprintf("%s gives no credentials%s: %s", s.name, why, s.renew)
}
