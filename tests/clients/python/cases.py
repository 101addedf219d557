"""The input and output shared by the Python programs of the suite `secured`. See ../README.md."""
import logging, sys


class Case:
    def __init__(self, line):
        self.bootstrap, self.mechanism, self.user, self.secret, self.topic = line.rstrip("\n").split("\t")
        self.has_certificate = self.mechanism == "CERTIFICATE"
        self.has_token = self.mechanism == "OAUTHBEARER"
        self.protocol = "SSL" if self.has_certificate else "SASL_SSL"


class Refused(Exception):
    """The client reported that the broker refused it. The message is the step and the kind of error."""


class CapturedLog(logging.Handler):
    """Captures the log of a client that reports authentication failures only there."""

    def __init__(self, logger):
        super().__init__(logging.WARNING)
        self.text = ""
        logging.getLogger(logger).addHandler(self)

    def emit(self, record):
        self.text += record.getMessage() + "\n"

    def check(self, step):
        if "SaslAuthenticationFailed" in self.text:
            raise Refused(step + " authentication")
        sys.stderr.write(self.text)


def run_cases(attempt):
    """Runs each case on standard input. attempt(case, ca_file) returns on success, and raises Refused if the broker refuses."""
    for line in sys.stdin:
        try:
            attempt(Case(line), sys.argv[1])
            outcome = "ok"
        except Refused as refusal:
            outcome = str(refusal)
        except Exception as error:  # the runner reports the error
            outcome = "%s: %s" % (type(error).__name__, " ".join(str(error).split()))
        print(outcome, flush=True)
