package operator

import (
	"errors"
	"fmt"
	"os"
	"strings"

	quorate "quorate.dev/go"
)

const (
	// Disables the election, for local development.
	noAgentVariable = "QUORATE_NO_AGENT"
	// The kubelet sets it in every container.
	podVariable    = "KUBERNETES_SERVICE_HOST"
	socketVariable = "QUORATE_SOCKET"
)

// runsWithoutAgent reports whether QUORATE_NO_AGENT is true. It returns an error if the variable may have been set by
// accident, or if neither the variable nor an agent is configured.
func runsWithoutAgent(agent quorate.Config) (bool, error) {
	noAgent, err := boolFromEnv(noAgentVariable)
	isPod, hasSocket := os.Getenv(podVariable) != "", os.Getenv(socketVariable) != ""
	hasAgentConfig := agent.Socket != "" || agent.Address != ""
	switch {
	case err != nil:
		return false, err
	case noAgent && isPod:
		return false, fmt.Errorf("quorate: %s is not allowed in a pod (%s is set), because every replica would act as the leader: "+
			"remove it, and add an agent with `quorate inject --agent`", noAgentVariable, podVariable)
	case noAgent && hasSocket:
		return false, fmt.Errorf("quorate: both %s and %s are set: unset one of them", noAgentVariable, socketVariable)
	case noAgent && hasAgentConfig:
		return false, fmt.Errorf("quorate: %s is set, but the program configures an agent (Socket or Address of its Config): "+
			"unset the variable, or leave those empty", noAgentVariable)
	case noAgent || hasSocket || hasAgentConfig:
		return noAgent, nil
	case isPod:
		return false, errors.New("quorate: no agent is configured: add one to the pod with `quorate inject --agent`, " +
			"or set QUORATE_SOCKET to the path of `quorate agent --socket`")
	}
	return false, errors.New("quorate: no agent is configured: set QUORATE_SOCKET to the path of `quorate agent --socket`, " +
		"or set QUORATE_NO_AGENT=true to develop without an election")
}

func boolFromEnv(variable string) (bool, error) {
	switch strings.ToLower(strings.Trim(os.Getenv(variable), " \t\r\n\"'")) {
	case "true", "1", "yes", "on":
		return true, nil
	case "false", "0", "no", "off", "":
		return false, nil
	}
	return false, fmt.Errorf("quorate: %s must be true or false", variable)
}
