"""Returns single cells of a fault's row, from verdicts and the figures of rounds."""

from chaosblink.judgement.impact.fault import applications_of, data_of
from chaosblink.judgement.impact.service import logins_of, writes_of
from chaosblink.report import stated_load
from chaosblink.report.cells import application_row, data_cell, logins_cell, writes_cell


def writes(verdicts, rounds=()):
    return writes_cell(writes_of(verdicts, rounds))


def logins(verdicts, rounds):
    return logins_cell(logins_of(verdicts, rounds))


def data(verdicts, rounds):
    return data_cell(data_of(verdicts, rounds))


def applications(verdicts, rounds):
    recorded = [one.recorded for one in rounds]
    return [application_row(each, stated_load.rate(each.path, recorded)) for each in applications_of(verdicts, rounds)]
