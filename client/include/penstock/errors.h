/* Error codes.  Include <penstock/penstock.h>, which states the common rules. */
#ifndef PENSTOCK_ERRORS_H
#define PENSTOCK_ERRORS_H

#include <stdbool.h>

#if defined(__GNUC__)
#define PST_PUBLIC __attribute__((visibility("default")))
#else
#define PST_PUBLIC
#endif

#ifdef __cplusplus
extern "C" {
#endif

/* 0 means success.  Positive values and -1 are error codes of the Kafka protocol.  Values of -100 and
 * below are the library's own. */
typedef int pst_err_t;

enum pst_err_code {
    PST_ERR_NONE = 0,
    PST_ERR_BROKER_UNKNOWN = -1, /* Kafka's UNKNOWN_SERVER_ERROR */

    PST_ERR_INVALID_ARGUMENT = -100, /* an argument is missing or invalid */
    PST_ERR_INVALID_CONFIG = -101,   /* unknown key or bad value; the text says which */
    PST_ERR_NO_MEMORY = -102,
    PST_ERR_TIMED_OUT = -103,          /* the timeout expired; the text names the cause */
    PST_ERR_QUEUE_FULL = -104,         /* buffer.memory stayed full for max.block.ms */
    PST_ERR_TRANSPORT = -105,          /* no broker can be reached, or a connection broke */
    PST_ERR_BAD_RESPONSE = -106,       /* a broker sent a malformed response */
    PST_ERR_UNSUPPORTED = -107,        /* broker and library have no common version of the API */
    PST_ERR_CLOSED = -108,             /* the object is closed, or was created before fork() */
    PST_ERR_MESSAGE_TOO_LARGE = -109,  /* the record exceeds max.request.size or buffer.memory */
    PST_ERR_DELIVERY_TIMED_OUT = -110, /* delivery.timeout.ms expired; the broker may have the record */
    PST_ERR_CORRUPT = -111,            /* a fetched batch fails its CRC or cannot be decoded */
    PST_ERR_PARTITION_EOF = -112,      /* not a failure: the consumer reached the partition's end */
    PST_ERR_NO_OFFSET = -113,          /* no position: a seek is pending, or auto.offset.reset is none */
    PST_ERR_UNKNOWN_PARTITION = -114,  /* the partition does not exist, or is not assigned */
    PST_ERR_SYSTEM = -115,             /* a system call failed; the text says which */
    PST_ERR_LOG_TRUNCATED = -116,      /* consumed records were truncated; auto.offset.reset is none */
    PST_ERR_ABORTED = -117,            /* the record's transaction was aborted */
    PST_ERR_TLS = -118,                /* the TLS handshake failed; check ssl.* */
    PST_ERR_AUTHENTICATION = -119,     /* SASL authentication failed; check sasl.* */
    PST_ERR_WOKEN_UP = -120,           /* not a failure: pst_consumer_wakeup ended the poll */
    PST_ERR_PURGED = -121,             /* pst_producer_purge removed the record */
    PST_ERR_REVOKED = -122,            /* a rebalance took records of the transaction; abort and rewind */
};

#define PST_ERROR_TEXT_BYTES 256

struct pst_error {
    pst_err_t code;
    char text[PST_ERROR_TEXT_BYTES]; /* what failed, on which object, and why */
};

/* Returns the name of an error code, such as "NOT_LEADER_OR_FOLLOWER" or "TIMED_OUT", or "UNKNOWN" for an
 * unknown code.  The string is static. */
PST_PUBLIC const char *pst_err_name(pst_err_t code);
/* Returns a description of an error code.  The string is static and never NULL. */
PST_PUBLIC const char *pst_err_text(pst_err_t code);
/* Returns true if the same call may succeed when it is retried unchanged. */
PST_PUBLIC bool pst_err_is_retriable(pst_err_t code);
/* Returns true if a producer or consumer that returned this error has stopped: it was fenced or closed, or
 * one of its settings is wrong.  After any other error the object keeps working, and you can go on using it.
 */
PST_PUBLIC bool pst_err_is_fatal(pst_err_t code);

/* The errors that brokers return, with Kafka's names and numbers.  pst_err_text describes them. */
enum pst_kafka_code {
    PST_KAFKA_UNKNOWN_SERVER_ERROR = -1,
    PST_KAFKA_NONE = 0,
    PST_KAFKA_OFFSET_OUT_OF_RANGE = 1,
    PST_KAFKA_CORRUPT_MESSAGE = 2,
    PST_KAFKA_UNKNOWN_TOPIC_OR_PARTITION = 3,
    PST_KAFKA_INVALID_FETCH_SIZE = 4,
    PST_KAFKA_LEADER_NOT_AVAILABLE = 5,
    PST_KAFKA_NOT_LEADER_OR_FOLLOWER = 6,
    PST_KAFKA_REQUEST_TIMED_OUT = 7,
    PST_KAFKA_BROKER_NOT_AVAILABLE = 8,
    PST_KAFKA_REPLICA_NOT_AVAILABLE = 9,
    PST_KAFKA_MESSAGE_TOO_LARGE = 10,
    PST_KAFKA_STALE_CONTROLLER_EPOCH = 11,
    PST_KAFKA_OFFSET_METADATA_TOO_LARGE = 12,
    PST_KAFKA_NETWORK_EXCEPTION = 13,
    PST_KAFKA_COORDINATOR_LOAD_IN_PROGRESS = 14,
    PST_KAFKA_COORDINATOR_NOT_AVAILABLE = 15,
    PST_KAFKA_NOT_COORDINATOR = 16,
    PST_KAFKA_INVALID_TOPIC_EXCEPTION = 17,
    PST_KAFKA_RECORD_LIST_TOO_LARGE = 18,
    PST_KAFKA_NOT_ENOUGH_REPLICAS = 19,
    PST_KAFKA_NOT_ENOUGH_REPLICAS_AFTER_APPEND = 20,
    PST_KAFKA_INVALID_REQUIRED_ACKS = 21,
    PST_KAFKA_ILLEGAL_GENERATION = 22,
    PST_KAFKA_INCONSISTENT_GROUP_PROTOCOL = 23,
    PST_KAFKA_INVALID_GROUP_ID = 24,
    PST_KAFKA_UNKNOWN_MEMBER_ID = 25,
    PST_KAFKA_INVALID_SESSION_TIMEOUT = 26,
    PST_KAFKA_REBALANCE_IN_PROGRESS = 27,
    PST_KAFKA_INVALID_COMMIT_OFFSET_SIZE = 28,
    PST_KAFKA_TOPIC_AUTHORIZATION_FAILED = 29,
    PST_KAFKA_GROUP_AUTHORIZATION_FAILED = 30,
    PST_KAFKA_CLUSTER_AUTHORIZATION_FAILED = 31,
    PST_KAFKA_INVALID_TIMESTAMP = 32,
    PST_KAFKA_UNSUPPORTED_SASL_MECHANISM = 33,
    PST_KAFKA_ILLEGAL_SASL_STATE = 34,
    PST_KAFKA_UNSUPPORTED_VERSION = 35,
    PST_KAFKA_TOPIC_ALREADY_EXISTS = 36,
    PST_KAFKA_INVALID_PARTITIONS = 37,
    PST_KAFKA_INVALID_REPLICATION_FACTOR = 38,
    PST_KAFKA_INVALID_REPLICA_ASSIGNMENT = 39,
    PST_KAFKA_INVALID_CONFIG = 40,
    PST_KAFKA_NOT_CONTROLLER = 41,
    PST_KAFKA_INVALID_REQUEST = 42,
    PST_KAFKA_UNSUPPORTED_FOR_MESSAGE_FORMAT = 43,
    PST_KAFKA_POLICY_VIOLATION = 44,
    PST_KAFKA_OUT_OF_ORDER_SEQUENCE_NUMBER = 45,
    PST_KAFKA_DUPLICATE_SEQUENCE_NUMBER = 46,
    PST_KAFKA_INVALID_PRODUCER_EPOCH = 47,
    PST_KAFKA_INVALID_TXN_STATE = 48,
    PST_KAFKA_INVALID_PRODUCER_ID_MAPPING = 49,
    PST_KAFKA_INVALID_TRANSACTION_TIMEOUT = 50,
    PST_KAFKA_CONCURRENT_TRANSACTIONS = 51,
    PST_KAFKA_TRANSACTION_COORDINATOR_FENCED = 52,
    PST_KAFKA_TRANSACTIONAL_ID_AUTHORIZATION_FAILED = 53,
    PST_KAFKA_SECURITY_DISABLED = 54,
    PST_KAFKA_OPERATION_NOT_ATTEMPTED = 55,
    PST_KAFKA_KAFKA_STORAGE_ERROR = 56,
    PST_KAFKA_LOG_DIR_NOT_FOUND = 57,
    PST_KAFKA_SASL_AUTHENTICATION_FAILED = 58,
    PST_KAFKA_UNKNOWN_PRODUCER_ID = 59,
    PST_KAFKA_REASSIGNMENT_IN_PROGRESS = 60,
    PST_KAFKA_DELEGATION_TOKEN_AUTH_DISABLED = 61,
    PST_KAFKA_DELEGATION_TOKEN_NOT_FOUND = 62,
    PST_KAFKA_DELEGATION_TOKEN_OWNER_MISMATCH = 63,
    PST_KAFKA_DELEGATION_TOKEN_REQUEST_NOT_ALLOWED = 64,
    PST_KAFKA_DELEGATION_TOKEN_AUTHORIZATION_FAILED = 65,
    PST_KAFKA_DELEGATION_TOKEN_EXPIRED = 66,
    PST_KAFKA_INVALID_PRINCIPAL_TYPE = 67,
    PST_KAFKA_NON_EMPTY_GROUP = 68,
    PST_KAFKA_GROUP_ID_NOT_FOUND = 69,
    PST_KAFKA_FETCH_SESSION_ID_NOT_FOUND = 70,
    PST_KAFKA_INVALID_FETCH_SESSION_EPOCH = 71,
    PST_KAFKA_LISTENER_NOT_FOUND = 72,
    PST_KAFKA_TOPIC_DELETION_DISABLED = 73,
    PST_KAFKA_FENCED_LEADER_EPOCH = 74,
    PST_KAFKA_UNKNOWN_LEADER_EPOCH = 75,
    PST_KAFKA_UNSUPPORTED_COMPRESSION_TYPE = 76,
    PST_KAFKA_STALE_BROKER_EPOCH = 77,
    PST_KAFKA_OFFSET_NOT_AVAILABLE = 78,
    PST_KAFKA_MEMBER_ID_REQUIRED = 79,
    PST_KAFKA_PREFERRED_LEADER_NOT_AVAILABLE = 80,
    PST_KAFKA_GROUP_MAX_SIZE_REACHED = 81,
    PST_KAFKA_FENCED_INSTANCE_ID = 82,
    PST_KAFKA_ELIGIBLE_LEADERS_NOT_AVAILABLE = 83,
    PST_KAFKA_ELECTION_NOT_NEEDED = 84,
    PST_KAFKA_NO_REASSIGNMENT_IN_PROGRESS = 85,
    PST_KAFKA_GROUP_SUBSCRIBED_TO_TOPIC = 86,
    PST_KAFKA_INVALID_RECORD = 87,
    PST_KAFKA_UNSTABLE_OFFSET_COMMIT = 88,
    PST_KAFKA_THROTTLING_QUOTA_EXCEEDED = 89,
    PST_KAFKA_PRODUCER_FENCED = 90,
    PST_KAFKA_RESOURCE_NOT_FOUND = 91,
    PST_KAFKA_DUPLICATE_RESOURCE = 92,
    PST_KAFKA_UNACCEPTABLE_CREDENTIAL = 93,
    PST_KAFKA_INCONSISTENT_VOTER_SET = 94,
    PST_KAFKA_INVALID_UPDATE_VERSION = 95,
    PST_KAFKA_FEATURE_UPDATE_FAILED = 96,
    PST_KAFKA_PRINCIPAL_DESERIALIZATION_FAILURE = 97,
    PST_KAFKA_SNAPSHOT_NOT_FOUND = 98,
    PST_KAFKA_POSITION_OUT_OF_RANGE = 99,
    PST_KAFKA_UNKNOWN_TOPIC_ID = 100,
    PST_KAFKA_DUPLICATE_BROKER_REGISTRATION = 101,
    PST_KAFKA_BROKER_ID_NOT_REGISTERED = 102,
    PST_KAFKA_INCONSISTENT_TOPIC_ID = 103,
    PST_KAFKA_INCONSISTENT_CLUSTER_ID = 104,
    PST_KAFKA_TRANSACTIONAL_ID_NOT_FOUND = 105,
    PST_KAFKA_FETCH_SESSION_TOPIC_ID_ERROR = 106,
    PST_KAFKA_INELIGIBLE_REPLICA = 107,
    PST_KAFKA_NEW_LEADER_ELECTED = 108,
    PST_KAFKA_OFFSET_MOVED_TO_TIERED_STORAGE = 109,
    PST_KAFKA_FENCED_MEMBER_EPOCH = 110,
    PST_KAFKA_UNRELEASED_INSTANCE_ID = 111,
    PST_KAFKA_UNSUPPORTED_ASSIGNOR = 112,
    PST_KAFKA_STALE_MEMBER_EPOCH = 113,
    PST_KAFKA_MISMATCHED_ENDPOINT_TYPE = 114,
    PST_KAFKA_UNSUPPORTED_ENDPOINT_TYPE = 115,
    PST_KAFKA_UNKNOWN_CONTROLLER_ID = 116,
    PST_KAFKA_UNKNOWN_SUBSCRIPTION_ID = 117,
    PST_KAFKA_TELEMETRY_TOO_LARGE = 118,
    PST_KAFKA_INVALID_REGISTRATION = 119,
    PST_KAFKA_TRANSACTION_ABORTABLE = 120,
    PST_KAFKA_INVALID_RECORD_STATE = 121,
    PST_KAFKA_SHARE_SESSION_NOT_FOUND = 122,
    PST_KAFKA_INVALID_SHARE_SESSION_EPOCH = 123,
    PST_KAFKA_FENCED_STATE_EPOCH = 124,
    PST_KAFKA_INVALID_VOTER_KEY = 125,
    PST_KAFKA_DUPLICATE_VOTER = 126,
    PST_KAFKA_VOTER_NOT_FOUND = 127,
    PST_KAFKA_INVALID_REGULAR_EXPRESSION = 128,
    PST_KAFKA_REBOOTSTRAP_REQUIRED = 129,
    PST_KAFKA_STREAMS_INVALID_TOPOLOGY = 130,
    PST_KAFKA_STREAMS_INVALID_TOPOLOGY_EPOCH = 131,
    PST_KAFKA_STREAMS_TOPOLOGY_FENCED = 132,
    PST_KAFKA_SHARE_SESSION_LIMIT_REACHED = 133,
};

#ifdef __cplusplus
}
#endif

#endif
