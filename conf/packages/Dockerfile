# Puts Penstock on a base image of your own:
#
#     docker build --build-arg BASE=registry.example.com/base:1 -t my-penstock - < Dockerfile
#
# The programs bring their libraries in /usr/share/penstock/lib, so any Linux base works. For S3, the base needs its CA certificates in
# /etc/ssl/certs/ca-certificates.crt, or in the file that AWS_CA_BUNDLE names.
#
# For the nodes of a cluster, add --build-arg PENSTOCK=penstock:controller. Its Java
# runtime needs libstdc++, zlib, and a glibc that is no older than that of the system that built the image.
ARG BASE
ARG PENSTOCK=penstock:latest
FROM ${PENSTOCK} AS source

FROM ${BASE}
COPY --from=source /usr/bin/penstockd /usr/bin/penstock /usr/bin/
COPY --from=source /usr/share/penstock /usr/share/penstock
COPY --from=source /usr/share/doc/penstock /usr/share/doc/penstock
# The data directories keep their mode only as the contents of a copied folder.
COPY --from=source /var/lib /var/lib
ENV PENSTOCK_IMAGE_ROOT=/ \
    PENSTOCK_DEFAULT_LOG_DIRS=/var/lib/penstock \
    PENSTOCK_DEFAULT_LISTENERS=PLAINTEXT://:9092 \
    PENSTOCK_DEFAULT_ADVERTISED_LISTENERS=PLAINTEXT://localhost:9092 \
    PENSTOCK_DEFAULT_PENSTOCK_HTTP_LISTENER=http://:9644
USER 65532:65532
VOLUME /var/lib/penstock
WORKDIR /var/lib/penstock
EXPOSE 9092 9644
STOPSIGNAL SIGTERM
ENTRYPOINT ["penstockd", "--environment"]
