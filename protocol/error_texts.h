/* Parts of error messages that other code searches for, because no error code tells the case apart. The
 * writer and the reader of a message both use the constant. */
#ifndef PENSTOCK_PROTOCOL_ERROR_TEXTS_H
#define PENSTOCK_PROTOCOL_ERROR_TEXTS_H

/* ---- in responses; the previous release sends and expects these texts too, so they must not change ---- */

/* With INVALID_CONFIG: a setting names a topic that the broker does not know. */
#define MISSING_TOPIC_TEXT    "The topic does not exist"
/* With TOPIC_ALREADY_EXISTS: the request was for a delay topic, and the existing topic is none. */
#define UNLINKED_TOPIC_TEXT   "The topic exists without penstock.deliver.to"
/* Begins the schema registry's refusal of a schema. */
#define INVALID_SCHEMA_TEXT   "Invalid schema: "
/* A cordon may be the reason why a replica cannot be placed. Kafka's controllers use the word too. */
#define CORDONED_TEXT         "cordoned"
/* Begins the refusal of a feature's level, as in Kafka. */
#define FEATURE_REFUSED_TEXT  "The update failed for all features since the following feature had an error: "
/* In such a refusal: the active controller does not support the level. */
#define LOCAL_CONTROLLER_TEXT "Local controller "
/* Ends the refusal of a setting's value, as in Kafka, even if it is only too large. */
#define NOT_AN_INT_TEXT       "Not a number of type INT"

/* ---- within one process ---- */

/* The name of an error code that this release does not know. */
#define UNKNOWN_ERROR_NAME    "UNKNOWN"

/* A login that fails on the client's side is reported as "ADDRESS: MECHANISM: reason". */
#define LINK_TEXT_SEPARATOR   ": "
#define GSSAPI_MECHANISM_NAME "GSSAPI"
#define GSSAPI_FAILURE_TEXT   LINK_TEXT_SEPARATOR GSSAPI_MECHANISM_NAME LINK_TEXT_SEPARATOR

#endif
