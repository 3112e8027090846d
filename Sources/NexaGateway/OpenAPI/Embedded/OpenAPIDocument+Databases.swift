// Made from Parts/databases.json by Tests/scripts/openapi.py: change that file.
// swift-format-ignore-file

extension OpenAPIDocument {
    static let databases = ##"""
        "/databases":{"get":{"operationId":"listDatabases","summary":"All databases","tags":["databases"],"responses":{"200":{"description":"Their names.",
        "content":{"application/json":{"schema":{"$ref":"#/components/schemas/Databases"}}}},"404":{"$ref":"#/components/responses/Problem404"},
        "4XX":{"$ref":"#/components/responses/Problem"},"5XX":{"$ref":"#/components/responses/Unavailable"}}},
        "post":{"operationId":"createDatabase","summary":"Makes a database","tags":["databases"],"parameters":[{"$ref":"#/components/parameters/NexaW"},
        {"$ref":"#/components/parameters/NexaWtimeout"},{"$ref":"#/components/parameters/NexaDurability"},{"$ref":"#/components/parameters/IdempotencyKey"}],
        "requestBody":{"required":true,"content":{"application/json":{"schema":{"$ref":"#/components/schemas/Name"}}}},
        "responses":{"201":{"description":"Made.","headers":{"Location":{"$ref":"#/components/headers/Location"},
        "X-Nexa-Token":{"$ref":"#/components/headers/X-Nexa-Token"}},"content":{"application/json":{"schema":{"$ref":"#/components/schemas/Written"}}}},
        "404":{"$ref":"#/components/responses/Problem404"},"409":{"$ref":"#/components/responses/Problem409"},
        "4XX":{"$ref":"#/components/responses/Problem"},"5XX":{"$ref":"#/components/responses/Unavailable"}}}},
        "/databases/{database}":{"parameters":[{"$ref":"#/components/parameters/databaseInPath"}],"delete":{"operationId":"dropDatabase",
        "summary":"Drops a database with its collections","tags":["databases"],"parameters":[{"$ref":"#/components/parameters/NexaW"},
        {"$ref":"#/components/parameters/NexaWtimeout"},{"$ref":"#/components/parameters/NexaDurability"},{"$ref":"#/components/parameters/IdempotencyKey"}],
        "responses":{"200":{"description":"Dropped.","headers":{"X-Nexa-Token":{"$ref":"#/components/headers/X-Nexa-Token"}},
        "content":{"application/json":{"schema":{"$ref":"#/components/schemas/Written"}}}},"404":{"$ref":"#/components/responses/Problem404"},
        "409":{"$ref":"#/components/responses/Problem409"},"4XX":{"$ref":"#/components/responses/Problem"},"5XX":{"$ref":"#/components/responses/Unavailable"}}}},
        "/databases/{database}/stats":{"parameters":[{"$ref":"#/components/parameters/databaseInPath"}],"get":{"operationId":"databaseStatistics",
        "summary":"Figures of a database or of one of its collections, with their bytes on disk","tags":["databases"],
        "parameters":[{"name":"collection","in":"query","schema":{"type":"string","minLength":1}},{"name":"scan",
        "in":"query","description":"False: reads no document and omits `documents_count` and `storage_bytes`.",
        "schema":{"type":"boolean"}}],"responses":{"200":{"description":"The figures.","content":{"application/json":{"schema":{"$ref":"#/components/schemas/Success"}}}},
        "404":{"$ref":"#/components/responses/Problem404"},"4XX":{"$ref":"#/components/responses/Problem"},"5XX":{"$ref":"#/components/responses/Unavailable"}}}},
        "/databases/{database}/collections":{"parameters":[{"$ref":"#/components/parameters/databaseInPath"}],
        "get":{"operationId":"listCollectionsIn","summary":"The collections of a database","tags":["collections"],
        "responses":{"200":{"description":"Their names.","content":{"application/json":{"schema":{"$ref":"#/components/schemas/Collections"}}}},
        "404":{"$ref":"#/components/responses/Problem404"},"4XX":{"$ref":"#/components/responses/Problem"},"5XX":{"$ref":"#/components/responses/Unavailable"}}},
        "post":{"operationId":"createCollectionByName","summary":"Makes a collection","tags":["collections"],
        "parameters":[{"$ref":"#/components/parameters/NexaW"},{"$ref":"#/components/parameters/NexaWtimeout"},
        {"$ref":"#/components/parameters/NexaDurability"},{"$ref":"#/components/parameters/IdempotencyKey"}],
        "requestBody":{"required":true,"content":{"application/json":{"schema":{"allOf":[{"$ref":"#/components/schemas/Name"},
        {"$ref":"#/components/schemas/CollectionOptions"}]}}}},"responses":{"201":{"description":"Made.","headers":{"Location":{"$ref":"#/components/headers/Location"},
        "X-Nexa-Token":{"$ref":"#/components/headers/X-Nexa-Token"}},"content":{"application/json":{"schema":{"$ref":"#/components/schemas/Written"}}}},
        "404":{"$ref":"#/components/responses/Problem404"},"409":{"$ref":"#/components/responses/Problem409"},
        "4XX":{"$ref":"#/components/responses/Problem"},"5XX":{"$ref":"#/components/responses/Unavailable"}}}}
        """##
}
